# Like a database, this has a stop signal of its own, a child, and a last write while it stops.
# It acknowledges each write and reports each signal in the journal of its host, which outlives the container.
services:
  ledger:
    image: busybox:stable
    stop_signal: SIGINT
    stop_grace_period: 1m
    volumes: [ "data:/data" ]
    logging: { driver: journald, options: { tag: ledger } }
    command:
      - sh
      - -c
      - |
        write() { read -r id </proc/sys/kernel/random/uuid; echo $$id >>/data/ledger && echo wrote $$id; }
        (trap 'echo child got TERM' TERM; while :; do sleep 1d & wait; done) &
        trap 'echo main got TERM' TERM
        trap 'echo main got INT; sleep 2; write; echo main got its time; exit' INT
        while :; do write; sleep 1; done
volumes:
  data:

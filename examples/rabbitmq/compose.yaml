# A RabbitMQ cluster of three nodes. Each copy has its own volume and the stable name rabbit-1, rabbit-2 or rabbit-3, by which
# cluster.conf lists it. RabbitMQ replicates quorum queues itself, so they survive the loss of one host without a standby.
# Clients connect to port 5672 of any of the hosts as "admin", with the password in the file that the first command writes.
# RabbitMQ 4.0 does not sync all files of its first start, so run "sync" on the hosts before you try a power cut.
#
#   $ (umask 077; od -An -N16 -tx1 /dev/urandom | tr -d ' \n' >~/rabbitmq-password)
#   $ sudo constellation secrets set rabbitmq_password <~/rabbitmq-password
#   $ od -An -N32 -tx1 /dev/urandom | tr -d ' \n' | sudo constellation secrets set rabbitmq_cookie
#   $ sudo constellation deploy ./rabbitmq --on rabbit=n1,n2,n3

services:
  rabbit:
    image: rabbitmq:4-management
    user: rabbitmq
    # RabbitMQ cannot read the first user's password from a file.
    command:
      - sh
      - -ec
      - |
        export RABBITMQ_DEFAULT_USER=admin RABBITMQ_DEFAULT_PASS="$$(cat /run/secrets/rabbitmq_password)"
        exec rabbitmq-server
    # The nodes talk to each other on the project's network. These ports are for clients and for the management UI.
    ports: ["5672:5672", "127.0.0.1:15672:15672"]
    volumes:
      - data:/var/lib/rabbitmq
      - ./cluster.conf:/etc/rabbitmq/conf.d/20-cluster.conf:ro
    secrets:
      - rabbitmq_password
      - { source: rabbitmq_cookie, target: /var/lib/rabbitmq/.erlang.cookie, uid: "999", gid: "999", mode: 0400 }
    stop_grace_period: 1m
    # rabbitmq-diagnostics would start an Erlang machine for each check.
    healthcheck:
      test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/5672"]
      interval: 5s
      start_period: 2m

volumes:
  data:

secrets:
  rabbitmq_password:
    external: true
  rabbitmq_cookie:
    external: true

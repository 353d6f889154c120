import type { Setup } from './lab.ts'

const RESOLVER =
  'exec dnsmasq -k -u root --no-resolv --bind-interfaces --listen-address=127.0.0.53 -C /etc/dnsmasq.conf'

/** Set-ups in which one host is at fault. */
export const HOST_SETUPS: Readonly<Record<string, Setup>> = {
  'disk-full': {
    code: 'disk-full',
    says: /\/srv\/n1.*Make room/,
    needs: ['mkfs.ext4'],
    make: async ({ n1 }) => {
      await n1.must(
        'truncate -s 1300M /srv/disk; mkfs.ext4 -q -m 0 /srv/disk; mkdir /srv/n1; mount -o loop /srv/disk /srv/n1',
      )
      await (await n1.start()).answers('readyz')
      await n1.run('fallocate -l 2G /srv/n1/large || cat /dev/zero >/srv/n1/rest')
      await n1.run('head -c 400000 /dev/urandom | curl -X PUT --data-binary @- 127.0.0.1:8500/v1/kv/a')
      return [n1]
    },
    mend: ({ n1 }) => n1.must('rm /srv/n1/large'),
  },
  'slow-disk': {
    code: 'slow-disk',
    says: /saving to disk takes .*faster disk/,
    needs: ['strace'],
    imitated: 'strace delays each fdatasync',
    make: async (lab) => {
      await lab.three()
      await lab.n4.start(
        {},
        'strace -f --seccomp-bpf -o /dev/null -e trace=fdatasync -e inject=fdatasync:delay_exit=700ms',
      )
      return [lab.n4, lab.n1]
    },
  },
  tmpfs: {
    code: 'unsafe-data-dir',
    says: /\/srv\/n1 is in memory.*local disk/,
    make: async ({ n1 }) => {
      await n1.must('mkdir /srv/n1; mount -t tmpfs -o size=2G none /srv/n1')
      return [await n1.start()]
    },
    mend: ({ n1 }) => n1.start({ data_dir: '/srv/disk' }),
  },
  overloaded: {
    code: 'overloaded',
    says: /answers \d+ ms late.*`top`/,
    imitated: 'signals keep the agent from the processor for 0.4 s of every 0.5 s',
    make: async ({ n1 }) => {
      await n1.start()
      n1.spawn(
        `while [ ! -e /srv/calm ]; do kill -STOP ${n1.pid}; sleep 0.4; kill -CONT ${n1.pid}; sleep 0.1; done`,
      )
      return [n1]
    },
    mend: ({ n1 }) => n1.must('touch /srv/calm'),
  },
  'dns-loop': {
    code: 'dns-loop',
    says: /dns.recursors has 127\.0\.0\.53:53, which asks this agent again.*Domains=~constellation/,
    needs: ['dnsmasq'],
    imitated: 'dnsmasq is the resolver, not systemd-resolved',
    make: async ({ n1 }) => {
      n1.etc('dnsmasq.conf', 'server=127.0.0.1#8600\n')
      n1.spawn(RESOLVER)
      return [await n1.start({ dns: { recursors: ['127.0.0.53'] } })]
    },
    mend: ({ n1 }) => n1.start(),
  },
  'dns-not-forwarded': {
    code: 'dns-not-forwarded',
    says: /knows n1\.node\.constellation.*server=\/constellation\/127\.0\.0\.1#8600/,
    needs: ['dnsmasq'],
    make: async ({ n1 }) => {
      n1.etc('dnsmasq.conf', 'server=/constellation/127.0.0.1#8600\n')
      n1.etc('resolv.conf', 'nameserver 10.0.0.2\n')
      n1.spawn(RESOLVER)
      return [await n1.start()]
    },
    mend: async ({ n1 }) => n1.etc('resolv.conf', 'nameserver 127.0.0.53\n'),
  },
  'port-taken': {
    code: 'port-taken',
    says: /busybox \(pid \d+\) listens on port 8500.*`http.listen`/,
    needs: ['busybox'],
    make: async ({ n1 }) => {
      n1.configure()
      await n1.must(
        'busybox httpd -p 8500 -h /run; ! constellation agent --config /etc/constellation/constellation.yaml',
      )
      return [n1]
    },
  },
}

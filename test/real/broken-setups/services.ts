import { until } from '../../until.ts'
import { RealEngine } from '../docker/engine.ts'
import type { Host, Lab, Setup } from './lab.ts'

const DOCKER = ['dockerd', 'busybox']
const ROUTED = { 'traefik.enable': 'true', 'traefik.http.routers.web.rule': 'Host(`web.example.com`)' }
const WEB = { Name: 'web', Port: 8081, Tags: Object.entries(ROUTED).map((label) => label.join('=')) }

async function container({ n1 }: Lab, options: Parameters<RealEngine['run']>[1]): Promise<readonly Host[]> {
  const engine = new RealEngine('docker')
  await engine.start()
  await engine.load()
  await engine.run('web', options)
  return [await n1.start({ providers: { traefik: {}, docker: { socket: engine.socket } } })]
}

function poll(host: Host, agent: string): void {
  const provider = `--providers.http.endpoint=http://${agent}:8500/api/v1/traefik --providers.http.pollInterval=1s`
  host.spawn(`exec traefik --global.checkNewVersion=false ${provider}`)
}

/** Set-ups in which a service is not found or not reached. */
export const SERVICE_SETUPS: Readonly<Record<string, Setup>> = {
  'docker-forbidden': {
    code: 'docker-forbidden',
    says: /may not be opened.*constellation setup --docker.*as good as root/,
    needs: [...DOCKER, 'setpriv'],
    make: async ({ n1 }) => {
      const engine = new RealEngine('docker')
      await engine.start()
      await n1.must(
        `chmod 755 ${engine.folder}; install -d -o 65534 /srv/n1; cd /etc/constellation; chgrp 65534 cluster.key; chmod 640 cluster.key`,
      )
      return [
        await n1.start(
          { providers: { docker: { socket: engine.socket } } },
          'setpriv --reuid 65534 --regid 65534 --clear-groups',
        ),
      ]
    },
  },
  'no-docker': {
    code: 'docker-missing',
    says: /\/srv\/docker\.sock.*providers\.docker\.socket/,
    make: async (lab) => {
      await lab.three()
      return [await lab.n4.start({ providers: { docker: { socket: '/srv/docker.sock' } } }), lab.n1]
    },
    mend: ({ n4 }) => n4.start(),
  },
  'port-on-loopback': {
    code: 'port-on-loopback',
    says: /"web" on n1 is published on 127\.0\.0\.1:8080.*`10\.0\.0\.1:8080:80` or `8080:80`/,
    needs: DOCKER,
    make: (lab) => container(lab, { labels: ROUTED, publish: { '80/tcp': '127.0.0.1:8080' } }),
  },
  'no-port': {
    code: 'port-not-published',
    says: /"web" on n1 publishes no port.*`ports:`/,
    needs: DOCKER,
    make: (lab) => container(lab, { labels: ROUTED }),
  },
  'bridge-routable': {
    code: 'container-address-local',
    says: /n2 cannot reach "web" on n1: on n2, 172\.30\.0\.2 leads into the bridge docker0.*`ports:`/,
    needs: [...DOCKER, 'traefik'],
    imitated: 'n2 has the bridge of Docker and a program at the same address, but no engine',
    make: async ({ n1, n2, n3 }) => {
      await n2.must(
        'ip link add docker0 type bridge; ip addr add 172.30.0.2/24 dev docker0; ip link set docker0 up',
      )
      await n2.must('mkdir /srv/other; echo another container > /srv/other/index.html')
      n2.spawn('exec busybox httpd -f -p 172.30.0.2:8000 -h /srv/other')
      const engine = new RealEngine('docker')
      await engine.start()
      await engine.load()
      const command = ['/bin/httpd', '-f', '-p', '8000', '-h', '/www']
      await engine.run('web', { labels: ROUTED, expose: ['8000/tcp'], command })
      await n1.start({ providers: { docker: { socket: engine.socket, routable_networks: ['bridge'] } } })
      await Promise.all([n2.start(), n3.start()])
      await n3.must('ip route add 172.30.0.0/24 via 10.0.0.1')
      const shown = { n2: 'no available server\n', n3: 'ok\n' }
      for (const host of [n2, n3]) {
        poll(host, '127.0.0.1')
        const page = async () => (await host.run('curl -s -H "Host: web.example.com" 127.0.0.1')).out
        await until(async () => (await page()) === shown[host.name], { why: () => [host.name, page()] })
      }
      return [n1, n2]
    },
  },
  'service-on-loopback': {
    code: 'service-on-loopback',
    says: /"api" listens on 127\.0\.0\.1 only, but others are sent to 10\.0\.0\.2:9000.*0\.0\.0\.0/,
    needs: ['busybox'],
    make: async (lab) => {
      await lab.three()
      await lab.n2.must('busybox httpd -p 127.0.0.1:9000 -h /run')
      await lab.n2.register({ Name: 'api', Port: 9000, Check: { TCP: '127.0.0.1:9000', Interval: '5s' } })
      return [lab.n2, lab.n1]
    },
    mend: ({ n2 }) => n2.must('busybox httpd -p 10.0.0.2:9000 -h /run'),
  },
  'label-misspelt': {
    code: 'route-label',
    says: /routers\.web\.rul .*did you mean "rule".*traefik explain web/,
    needs: DOCKER,
    make: (lab) =>
      container(lab, {
        labels: { 'traefik.enable': 'true', 'traefik.http.routers.web.rul': 'Host(`a.example.com`)' },
        publish: { '80/tcp': ':8080' },
      }),
  },
  'traefik-polls-remote': {
    code: 'traefik-polls-remote',
    says: /Traefik on n3 asks n1.*127\.0\.0\.1:8500/,
    needs: ['traefik'],
    make: async ({ n1, n2, n3 }) => {
      const open = { listen: '0.0.0.0:8500', socket: '/run/n1.sock' }
      await Promise.all([
        n1.start({ http: open }),
        n2.start(),
        n3.start({ http: { socket: '/run/n3.sock' } }),
      ])
      await n3.answers('readyz')
      // An open port without access control would be a second finding.
      await n1.must('constellation access enable --anonymous builtin/traefik')
      poll(n3, n1.ip)
      return [n1, n3]
    },
  },
  'traefik-not-polling': {
    code: 'traefik-not-polling',
    says: /nobody has asked for routes.*providers\.http\.endpoint/,
    needs: ['traefik', 'busybox'],
    make: async ({ n1 }) => {
      n1.spawn('exec busybox httpd -f -p 8081 -h /srv')
      await (await n1.start()).register(WEB)
      await n1.must('curl -sN 127.0.0.1:8500/api/v1/findings/watch | grep -qm1 traefik-not-polling')
      return [n1]
    },
    mend: async ({ n1 }) => poll(n1, '127.0.0.1'),
  },
}

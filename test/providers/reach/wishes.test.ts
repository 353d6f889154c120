import t from 'tap'
import { openPorts } from '../../../providers/reach/tunnels/ports.ts'
import { mayConnect, reachWishes } from '../../../providers/reach/wishes.ts'

const tagged = (...tags: string[]) => ({ tags })
const WEB = 'traefik.http.services.web.loadbalancer'
const ROUTER = 'traefik.http.routers.web.rule=Host(`a`)'

t.test('only routed ports and named ones may have a tunnel', async (t) => {
  const rows: [tags: string[], on: string, off?: string][] = [
    [[], ''],
    [['traefik.enable=true'], '80h'],
    [[ROUTER], '80h'],
    [[ROUTER, 'traefik.enable=false'], ''],
    [[ROUTER, 'constellation.tunnel=false'], ''],
    [[ROUTER, 'constellation.tunnel=flase'], ''],
    [[ROUTER, 'constellation.tunnel=true'], '80h', '80h'],
    [[ROUTER, 'constellation.tunnel=9000, 80/tcp'], '80h 9000', '80h 9000'],
    [['constellation.tunnel=TRUE'], '80', '80'],
    [['constellation.any=true'], '80'],
    [['constellation.any=true', 'constellation.tunnel=false'], ''],
    [[`${WEB}.server.port=3000`], '3000h'],
    [
      ['Traefik.HTTP.Services.Web.LoadBalancer.Server.Port=3000', 'constellation.tunnel=true'],
      '3000h',
      '3000h',
    ],
    [[`${WEB}.servers[0].port=1`, `${WEB}.servers[1].port=2`], '1h 2h'],
    [[`${WEB}.server.port=3000`, 'traefik.http.services.b.loadbalancer.passhostheader=true'], '80h 3000h'],
    [[`${WEB}.server.url=http://elsewhere`], ''],
    [[`${WEB}.server.port=70000`], ''],
    [['traefik.enable=true', 'traefik.tcp.routers.db.rule=HostSNI(`*`)'], '80'],
    [['traefik.enable=true', 'traefik.udp.services.dns.loadbalancer.server.port=53'], ''],
  ]
  for (const [tags, on, off = ''] of rows) {
    const ports = (isOn) =>
      openPorts({ tags }, 80, isOn)
        .map(({ port, isHttp }) => port + (isHttp ? 'h' : ''))
        .join(' ')
    t.same([ports(true), ports(false)], [on, off], tags.join(' '))
  }
})

t.test('rates are read as people write them, and bits are not taken for bytes', async (t) => {
  const read = (text) => reachWishes(tagged(`constellation.reach.rate=${text}`))
  for (const [text, bytes] of Object.entries({
    '10MB': 1e7,
    '1.5 MB/s': 1.5e6,
    '500KB': 5e5,
    '1MiB': 2 ** 20,
    2000: 2000,
  }))
    t.equal(read(text).bytesPerSecond, bytes, text)
  for (const text of ['10Mb', '10Mbit', '10', '', '-1MB'])
    t.match(read(text), { bytesPerSecond: null, mistakes: [/^constellation.reach.rate must be/] }, text)
})

t.test('a list of nodes admits whole names', async (t) => {
  const admitted = (list) =>
    ['n1', 'n10', 'Web-1', 'a.b', 'owner']
      .filter((node) => mayConnect(tagged(`constellation.reach.nodes=${list}`), node, 'owner'))
      .join(' ')
  t.equal(admitted('n1'), 'n1 owner')
  t.equal(admitted('web-* n*0'), 'n10 Web-1 owner')
  t.equal(admitted('n1*1,a.*.b,n.'), 'owner')
  t.equal(admitted(''), 'owner')
  t.equal(admitted('*'), 'n1 n10 Web-1 a.b owner')
})

import t from 'tap'
import { renderHttp, tagged } from '../short-labels.ts'

t.test('the suffix of a provider of labels leads to what the document defines', async (t) => {
  const login = tagged(['middlewares.login.basicauth.users=u:h'], { service: 'login' })
  for (const provider of ['docker', 'swarm', 'redis', 'consulcatalog']) {
    const web = tagged([
      `routers.a.middlewares=login@${provider},login@file`,
      `routers.a.service=web@${provider}`,
    ])
    const { http, problems } = renderHttp([web, login])
    t.same(http.routers.a, { rule: 'Host(`web`)', middlewares: ['login', 'login@file'], service: 'web' })
    t.same(problems, [])
    const alone = renderHttp([web])
    t.equal(alone.http.routers.a.middlewares[0], `login@${provider}`)
    t.match(alone.problems, [{ code: 'reference', message: 'no label here defines' }])
  }
  const { http } = renderHttp([
    login,
    tagged([
      'middlewares.c.chain.middlewares=c@docker,login@docker',
      'services.w.weighted.services[0].name=login@swarm',
    ]),
  ])
  t.same(http.middlewares.c.chain.middlewares, ['c@docker', 'login'])
  t.same(http.services.w.weighted.services, [{ name: 'login' }])
})

t.test('children get neither entry points nor TLS, and parents no service', async (t) => {
  const parent = ['routers.p.rule=Host(`a`)']
  const child = ['routers.c.rule=Path(`/c`)', 'routers.c.parentrefs=p@docker']
  for (const specs of [
    [tagged([...parent, ...child])],
    [tagged(parent, { service: 'gate' }), tagged(child)],
  ]) {
    const { http, problems } = renderHttp(specs, { entryPoints: ['wan'], certResolver: 'le', domain: 'lan' })
    t.same(http.routers, {
      p: { rule: 'Host(`a`)', entryPoints: ['wan'], tls: { certResolver: 'le' } },
      c: { rule: 'Path(`/c`)', parentRefs: ['p'], service: 'web' },
    })
    t.same(problems, [])
  }
  const cousin = ['routers.d.rule=Path(`/c`)', 'routers.d.parentrefs=q@file']
  t.same(Object.keys(renderHttp([tagged([...parent, ...child, ...cousin])]).http.routers), ['c', 'd', 'p'])
  t.match(renderHttp([tagged([...parent, ...child, 'routers.p.service=web'])]).problems, [
    { message: 'must not name a service' },
  ])
})

t.test('one name with two ports and a router each', async (t) => {
  const program = (name: string, port: number, ...more: string[]) =>
    tagged([`routers.${name}.rule=Host(\`${name}\`)`, ...more], { id: `${name}${port}`, port })
  const ports = ({ http }: ReturnType<typeof renderHttp>, router: string) =>
    http.services[http.routers[router].service].loadBalancer.servers.map(({ url }: { url: string }) =>
      Number(new URL(url).port),
    )
  const apart = renderHttp([program('ui', 81), program('ui', 83), program('api', 82)])
  t.same([ports(apart, 'ui'), ports(apart, 'api'), apart.problems], [[81, 83], [82], []])
  t.same(ports(renderHttp([program('ui', 81), program('api', 82, 'routers.api.midlewares=a')]), 'ui'), [81])

  const named = 'services.s.loadbalancer.passhostheader=true'
  const asked = renderHttp([program('ui', 81, named), program('api', 82, named)])
  t.same(ports(asked, 'ui'), [81, 82])
  t.match(asked.problems, [{ code: 'doubt', message: 'other ports and other routers' }, { code: 'doubt' }])

  for (const copy of [
    program('ui', 82),
    program('renamed', 81),
    program('ui', 82, 'routers.more.rule=Host(`more`)'),
    { ...program('next', 82), own: { 'constellation.canary': '5' } },
    { port: 82, tags: ['traefik.enable=true'] },
  ]) {
    const { http, problems } = renderHttp([program('ui', 81), copy])
    t.same([http.routers.ui.service, problems], ['web', []], 'copies stay together')
  }
})

t.test('the host of a node keeps the middlewares of the service', async (t) => {
  const tags = ['services.s.loadbalancer.server.port=81', 'services.s.middlewares=login@file']
  t.same(renderHttp([tagged(tags)], { domain: 'lan' }).http.services['s.on.n1'].middlewares, ['login@file'])
})

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { findHidden } from '../../../../providers/traefik/document/hidden.ts'
import { atOnce } from '../../../../runtime/steps.ts'
import { FakeCatalog, type InstanceSpec, instance } from '../../../providers/traefik/fixtures.ts'
import { viewOf } from '../../../providers/traefik/views.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { localCluster } from '../../local-cluster.ts'

type Router = Readonly<Record<string, string>>

const WWW = 'Host(`www.example.com`)'
const SHOP = { 'constellation.project': 'shop' }
const HIGH = { priority: '9999' }

function labelsOf(name: string, { section = 'http', ...fields }: Router): Record<string, string> {
  return Object.fromEntries(
    Object.entries(fields).map(([key, value]) => [`traefik.${section}.routers.${name}.${key}`, value]),
  )
}

/** What is said about the router of the project, beside that of the service "aaa". */
async function hidden(ours: Router, theirs: Router, more: InstanceSpec = {}): Promise<readonly string[]> {
  const catalog = new FakeCatalog([
    ...['n1', 'n2'].map((node) => instance({ node, own: { ...SHOP, ...labelsOf('web', ours) } })),
    instance({ service: 'aaa', labels: labelsOf('aaa', theirs), ...more }),
  ])
  const { parts, problems } = await viewOf(catalog).latest()
  if (problems.length > 0) throw new Error(problems.map(({ message }) => message).join('\n'))
  return atOnce(findHidden(parts)).map(({ what }) => what)
}

t.test('a router that takes all requests for a host name hides that of a project', async (t) => {
  const api = `${WWW} && PathPrefix(\`/api\`)`
  const posts = `${WWW} && Method(\`POST\`)`
  const cases: readonly (readonly [ours: Router, theirs: Router, said?: RegExp])[] = [
    [{ rule: WWW }, { rule: WWW, ...HIGH }, /"www.example.com" to "http.routers.aaa".*9999 is above 23/],
    [{ rule: WWW }, { rule: `${WWW} && PathPrefix(\`/\`)` }, /42, the length of its rule, is above 23/],
    [{ rule: WWW }, { rule: `Host(\`a.example\`) || ${WWW}` }],
    [{ rule: WWW }, { rule: 'Host(`WWW.example.com`)' }, /both have the priority 23/],
    [{ rule: WWW }, { rule: 'Host(`*.example.com`)', ...HIGH }],
    [{ rule: WWW }, { rule: 'HostRegexp(`^.+\\.example\\.com$`)' }],
    [{ rule: WWW }, { rule: 'HostRegexp(`{any:.+}`)', ruleSyntax: 'v2', ...HIGH }],
    [{ rule: WWW }, { rule: 'PathRegexp(`^/.*`)', ...HIGH }],
    [{ rule: WWW }, { rule: '!Host(`a.example`)', ...HIGH }],
    [{ rule: WWW }, { rule: WWW, entrypoints: 'web', ...HIGH }],
    [{ rule: WWW }, { rule: WWW, tls: 'true', ...HIGH }],
    [
      { rule: WWW, tls: 'true' },
      { rule: WWW, ...HIGH },
    ],
    [{ rule: WWW }, { section: 'tcp', rule: 'HostSNI(`*`)' }, /TCP routers come before/],
    [{ rule: `${WWW} || Host(\`example.com\`)` }, { rule: 'Host(`example.com`)', ...HIGH }, /"example.com"/],
    [{ rule: api }, { rule: WWW, ...HIGH }],
    [{ rule: api }, { rule: api, ...HIGH }],
    [{ rule: posts }, { rule: posts, ...HIGH }],
    [{ rule: 'PathPrefix(`/api`)' }, { rule: 'PathPrefix(`/`)', ...HIGH }],
    [
      { section: 'tcp', rule: 'HostSNI(`db.example.com`)', tls: 'true' },
      { section: 'tcp', rule: 'HostSNI(`db.example.com`)', tls: 'true', ...HIGH },
    ],
  ]
  for (const [ours, theirs, said = /^loses/] of cases)
    t.match(await hidden(ours, theirs), [said], JSON.stringify([ours, theirs]))
  const tags = ['constellation.project=shop']
  t.match(await hidden({ rule: WWW }, { rule: WWW, ...HIGH }, { tags }), [/^loses/], 'a tag makes no project')
})

t.test('routers that share a host name soundly are spared', async (t) => {
  const cases: readonly (readonly [ours: Router, theirs: Router])[] = [
    [{ rule: WWW }, { rule: `${WWW} && PathPrefix(\`/api\`)` }],
    [{ rule: WWW }, { rule: 'PathPrefix(`/.well-known/`)', ...HIGH }],
    [{ rule: WWW }, { rule: `${WWW} && Path(\`/\`)` }],
    [{ rule: WWW }, { rule: `${WWW} && PathRegexp(\`^/$\`)` }],
    [{ rule: WWW }, { rule: `${WWW} && !PathPrefix(\`/shop\`)` }],
    [{ rule: WWW }, { rule: `${WWW} && Header(\`X-Beta\`, \`1\`)` }],
    [{ rule: WWW }, { rule: `${WWW} && ClientIP(\`10.0.0.0/8\`)` }],
    [{ rule: WWW }, { rule: 'Host(`blog.example.com`)', ...HIGH }],
    [{ rule: WWW }, { rule: 'HostRegexp(`^.+\\.example\\.org$`)' }],
    [{ rule: WWW }, { rule: 'HostRegexp(`^.+\\.example\\.com$`)', priority: '1' }],
    [{ rule: WWW }, { rule: 'HostRegexp(`.+`)', entrypoints: 'web', ...HIGH }],
    [{ rule: WWW }, { rule: WWW, entrypoints: 'admin', ...HIGH }],
    [
      { rule: WWW, entrypoints: 'websecure' },
      { rule: WWW, entrypoints: 'web', ...HIGH },
    ],
    [{ rule: WWW }, { section: 'tcp', rule: 'HostSNI(`*`)', entrypoints: 'postgres' }],
    [{ rule: `${WWW} && PathPrefix(\`/api\`)` }, { rule: WWW }],
    [{ rule: 'PathPrefix(`/api`)' }, { rule: WWW }],
  ]
  for (const [ours, theirs] of cases) t.same(await hidden(ours, theirs), [], JSON.stringify([ours, theirs]))
  t.same(await hidden({ rule: WWW }, { rule: WWW, ...HIGH }, { own: SHOP }), [], 'within one project')
})

t.test('status and explain name the service, until it is gone', async (t) => {
  const services = t.testdir()
  const labels = { ...SHOP, ...labelsOf('web', { rule: WWW }) }
  writeFileSync(join(services, 'web.json'), JSON.stringify({ service: { name: 'web', port: 8080, labels } }))
  const { n1 } = await localCluster(t, ['n1'], { providers: { files: { directory: services } } })
  const register = (router: Router) => {
    const Tags = Object.entries(labelsOf('aaa', router)).map((pair) => pair.join('='))
    return n1.put('/v1/agent/service/register', { Name: 'aaa', Port: 8081, Tags })
  }
  const found = async () => {
    const { findings } = JSON.parse((await n1.ask('/api/v1/findings')).text)
    return findings.filter(({ code }: { code: string }) => code === 'route-hidden')
  }
  await register({ rule: WWW, ...HIGH })
  await until(async () => (await found()).length > 0)
  t.match(await found(), [{ severity: 'warn', seen: /^"aaa" gets the visitors of the project "shop"/ }])
  t.match((await n1.run('traefik', 'explain')).out, /^hidden: service "web".* of service "aaa"/m)
  t.match((await n1.run('traefik', 'explain', 'web')).out, /routers.web.rule +elsewhere +loses its requests/)

  await register({ rule: `${WWW} && PathPrefix(\`/api\`)` })
  await until(async () => (await found()).length === 0, { why: found })
  t.match((await n1.run('traefik', 'explain')).out, 'no problems')
})

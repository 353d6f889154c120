import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'
import { hasAliasOption } from '../../../../agent/features/traefik/setup/alias-headers.ts'
import { TraefikFolder } from '../../../../agent/features/traefik/setup/folder.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { inProcess } from '../../cli/run.ts'
import { localCluster } from '../../local-cluster.ts'

const ACCESS = { origin: 'http://127.0.0.1:8500', secret: 'TOKEN', certificatesSecret: 'SECRET' }
const TOLD = 'X-Constellation-Alias-Headers'

function strategiesIn(text: string) {
  const { entryPoints, providers } = parse(text)
  const all = Object.keys(entryPoints).map((name) => [name, entryPoints[name].http?.aliasHeadersStrategy])
  return { ...Object.fromEntries(all.filter(([, each]) => each)), isTold: TOLD in providers.http.headers }
}

t.test('every entry point for visitors deletes the aliases of headers', async (t) => {
  const render = async (custom: string, hasAliasOption = true) =>
    (await TraefikFolder.read(t.testdir({ 'custom.yml': custom }))).render({ ...ACCESS, hasAliasOption })
  const both = { web: 'delete', websecure: 'delete', isTold: true }
  t.strictSame(
    strategiesIn(await render('entrypoints: { admin: { address: ":81" }, dns: { address: ":53/udp" } }')),
    { ...both, admin: 'delete' },
  )
  t.strictSame(strategiesIn(await render('entryPoints: { web: { http: { aliasHeadersStrategy: keep } } }')), {
    ...both,
    web: 'keep',
    isTold: false,
  })
  t.strictSame(strategiesIn(await render('', false)), { isTold: false }, 'an older Traefik would not start')
  const config = join(t.testdir(), 'c.yaml')
  writeFileSync(config, '')
  t.strictSame(
    strategiesIn((await inProcess('traefik', 'config', 'traefik.yml', '--config', config)).out),
    both,
  )
})

t.test('the help of the program decides, and the release only without it', async (t) => {
  const older = '--entrypoints.<name>.http.sanitizepath  (Default: "true")'
  const newer = `${older}\n--entrypoints.<name>.http.aliasheadersstrategy  (Default: "keep")`
  t.equal(hasAliasOption(newer, null), true)
  t.equal(hasAliasOption(older, '3.7.20'), false)
  t.equal(hasAliasOption(null, '3.7.12'), true)
  t.equal(hasAliasOption(null, '3.7.11'), false)
  t.equal(hasAliasOption('', null), false)
})

t.test('a Traefik that keeps aliases is reported once a login names its user in a header', async (t) => {
  const { n1 } = await localCluster(t, ['n1'])
  const register = (...more: string[]) =>
    n1.put('/v1/agent/service/register', {
      Name: 'web',
      Port: 8080,
      Tags: [
        'traefik.enable=true',
        'traefik.http.routers.web.rule=Host(`web`)',
        'traefik.http.routers.web.middlewares=login',
        'traefik.http.middlewares.login.forwardauth.address=http://192.0.2.1:4180/',
        ...more,
      ],
    })
  const isReported = async (served: string, headers = {}) => {
    await until(async () => {
      const init = { headers: { 'user-agent': 'Traefik/3.7.20', ...headers } }
      return (await n1.ask('/api/v1/traefik', init)).text.includes(served)
    })
    return (await n1.run('doctor')).out.includes('login-user-forgeable')
  }
  await register()
  t.equal(await isReported('forwardAuth'), false)
  await register('traefik.http.middlewares.login.forwardauth.authresponseheaders=X-Auth-User')
  await until(() => isReported('X-Auth-User'))
  await until(async () => !(await isReported('X-Auth-User', { [TOLD]: 'deleted' })))
})

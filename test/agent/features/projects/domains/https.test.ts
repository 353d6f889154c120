import t from 'tap'
import { Coverage } from '../../../../../agent/features/certificates/coverage.ts'
import { LETS_ENCRYPT } from '../../../../../agent/features/certificates/settings.ts'
import { routeLabels } from '../../../../../providers/projects/spec/routes/route-labels.ts'
import { type RenderOptions, renderTraefik } from '../../../../../providers/traefik/document/render.ts'
import { FakeCatalog, instance } from '../../../../providers/traefik/fixtures.ts'

t.test('the routers of a domain follow the certificates of the cluster', async (t) => {
  const settings = { email: null as string | null, directory: LETS_ENCRYPT }
  const store = { version: 0, certificates: new Map() }
  const hold = (name: string) => store.certificates.set(store.version++, { names: [name] })
  const coverage = new Coverage({ options: () => settings } as never, store)
  const served = (name: string, more: Partial<RenderOptions> = {}): string => {
    const labels = routeLabels('shop', 'web.1', {
      domains: [{ name, service: 'web.1', port: 80 }],
      unpublished: [],
    })
    const { body, ordered, problems } = renderTraefik(new FakeCatalog([instance({ labels })]), {
      entryPoints: [],
      resolvers: settings.email ? ['constellation'] : [],
      certificates: { revision: coverage.revision(), of: (each) => coverage.of(each) },
      ...more,
    })
    t.same(problems, [])
    const routers = Object.values<{ tls?: object; middlewares?: [] }>(JSON.parse(body).http.routers)
    const kinds = routers.map(({ tls, middlewares }) => (tls ? 'https' : middlewares ? 'redirect' : 'http'))
    return [...kinds, ...ordered.map(() => 'ordered')].join()
  }
  t.equal(served('a.example.com'), 'http')
  t.equal(served('a.example.com', { certResolver: 'own' }), 'https,redirect')
  hold('other.example.org')
  t.equal(coverage.revision(), 0, 'the certificate of another name renders nothing again')
  hold('*.example.com')
  t.equal(coverage.revision(), 1)
  t.equal(served('a.example.com'), 'https,redirect')
  settings.email = 'admin@example.com'
  t.equal(served('a.example.com'), 'https,redirect,ordered')
  t.equal(served('a.example.net'), 'https,http,ordered')
  t.equal(served('a.example.net', { certResolver: 'constellation' }), 'https,http,ordered')
  t.equal(served('a.lan'), 'http')
})

import { randomUUID } from 'node:crypto'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parse, parseAllDocuments } from 'yaml'
import { TraefikFolder } from '../../../../agent/features/traefik/setup/folder.ts'
import { inProcess } from '../../cli/run.ts'

const access = { origin: 'http://127.0.0.1:8500', secret: randomUUID() }

t.test('custom.yml is laid over our configuration', async (t) => {
  const custom = `
entrypoints:
  WEB: { address: ":81" }
  websecure: null
certificatesResolvers: { le: { acme: { storage: /data/acme.json } } }`
  const folder = await TraefikFolder.read(t.testdir({ 'custom.yml': custom }))
  await folder.write(folder.render(access))
  const written = parse(readFileSync(folder.file, 'utf8'))
  t.strictSame(Object.keys(written.entryPoints), ['web', 'traefik'])
  t.match(written, {
    entryPoints: { web: { address: ':81', transport: { lifeCycle: Object } } },
    certificatesResolvers: { le: Object },
  })
  t.equal(readFileSync(join(folder.path, 'custom.yml'), 'utf8'), custom)
  t.equal(statSync(folder.file).mode & 0o777, 0o600)
  t.strictSame(folder.warnings(), [])
})

t.test('a change by hand is not overwritten, unless it is the token', async (t) => {
  const path = t.testdir()
  const text = (await TraefikFolder.read(path)).render(access)
  const readAs = (changed: string) => {
    writeFileSync(join(path, 'traefik.yml'), changed)
    return TraefikFolder.read(path)
  }
  t.equal((await readAs(text)).secret, access.secret)
  t.equal((await readAs(text.replace(access.secret, 'wrong'))).secret, null)
  await t.rejects(readAs(`${text}api: {}\n`), /changed by hand.*custom.yml/)
  await t.rejects(readAs('api: {}\n'), /changed by hand/)
})

t.test('mistakes in custom.yml are told, without its text', async (t) => {
  const read = (custom: string) => TraefikFolder.read(t.testdir({ 'custom.yml': custom }))
  await t.rejects(read('a: [hunter2'), /^(?!.*hunter2).*custom.yml cannot be read.*line 1/s)
  await t.rejects(read('- a'), /must be a mapping/)
  t.match((await read('certificateResolvers: {}\nlog: { level: DEBUG }')).warnings(), [
    /ignores the section "certificateResolvers", which may mean certificatesResolvers/,
    /writes its token into its log/,
  ])
})

t.test('traefik config follows the ports of the agent', async (t) => {
  const config = join(t.testdir(), 'c.yaml')
  for (const [yaml, flags, origin] of [
    ['http: { listen: "0.0.0.0:9500" }', [], 'http://127.0.0.1:9500'],
    ['tls: { auto: true, listen: "0.0.0.0:9501" }', [], 'http://127.0.0.1:8500'],
    ['tls: { auto: true }', [], 'https://localhost:8500'],
    ['', ['--bridge'], 'https://host.docker.internal:8501'],
    ['tls: { auto: true, listen: "0.0.0.0:9501" }', ['--bridge'], 'https://host.docker.internal:9501'],
  ] as const) {
    writeFileSync(config, yaml)
    const { out } = await inProcess('traefik', 'config', '--config', config, ...flags)
    const [traefik, compose] = parseAllDocuments(out).map((document) => document.toJS())
    t.equal(traefik.providers.http.endpoint, `${origin}/api/v1/traefik?wait=4s`, yaml)
    const ca = traefik.providers.http.tls?.ca
    const isMounted = compose.services.traefik.volumes.some((volume: string) => volume.includes(`:${ca}:`))
    t.equal(isMounted, origin.startsWith('https'), yaml)
  }
})

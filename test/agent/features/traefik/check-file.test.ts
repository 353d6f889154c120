import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { checkFile } from '../../../../agent/features/traefik/cli/check-file.ts'
import { explainText } from '../../../../agent/features/traefik/cli/explain-text.ts'
import { runInProcess } from '../../cli/run.ts'

const findings = (text: string, release = '3.0') => checkFile(text, release)

t.test('a dynamic configuration, as Traefik reads it', (t) => {
  const good = `http:
  routers: { web: { rule: "Host(\`x\`)", service: web } }
  services: { web: { loadBalancer: { servers: [ { url: "http://h:1" } ] } } }
`
  t.same(findings(good), [])
  t.same(findings(JSON.stringify({ http: { middlewares: { m: { compress: {} } } } })), [])
  t.match(findings(good.replace('servers:', 'strategy: p2c, servers:')), [
    { level: 'error', at: 'http.services.web.loadBalancer.strategy', message: /known since Traefik 3\.4/ },
  ])
  t.same(findings(good.replace('servers:', 'strategy: p2c, servers:'), '3.4'), [])
  t.match(findings(good.replace('service: web', 'service: other')), [
    { level: 'warning', at: 'http.routers.web', message: /"other", which nobody defines/ },
  ])
  t.match(findings('http: {}'), [{ level: 'error', at: 'http', message: /standalone/ }])
  t.match(findings('{}'), [{ level: 'warning', message: /removes every route/ }])
  t.match(findings('a: 1\na: 2\n'), [{ level: 'error', at: 'line 2', message: /"a" is given twice/ }])
  t.match(findings('- x'), [{ level: 'error', message: /not an object/ }])
  t.end()
})

t.test('a Compose file is for another command', (t) => {
  t.match(findings('services: { web: { image: x } }'), [
    { level: 'error', message: /constellation compose lint/ },
  ])
  t.end()
})

t.test('TOML and templates are named, and no line is blamed', async (t) => {
  for (const [text, message] of [
    ['# mine\r\n[http.routers.a]\r\nservice = "a"', 'this is TOML'],
    ['[[tls.certificates]]', 'this is TOML'],
    ['http:\n  routers:\n    a:\n      priority: {{ env "P" }}', 'this is a template'],
  ] as const)
    t.match(findings(text), [{ level: 'error', at: '(all)', message }])
  t.same(findings('# {{ 1 }}\ntls: { options: { a: { preferServerCipherSuites: true }}}'), [])
})

t.test('YAML is read as in the other files', async (t) => {
  t.same(findings('http:\r  middlewares:\r    a: &a { compress: {} }\r    b: { <<: *a }\r'), [])
  t.match(findings('http:\n\trouters: {}'), [{ at: 'line 2', message: /use spaces/ }])
  t.match(findings('http: *none'), [{ level: 'error', at: 'line 1', message: /no anchor/ }])
  t.match(findings('http: { <<: 1 }'), [{ level: 'error', message: /merge/i }])
  t.match(findings('tls: {}\n---\nhttp: {}'), [{ level: 'error', at: 'line 2', message: /second document/ }])
})

t.test('rules are compiled', async (t) => {
  t.match(findings('http: { routers: { a: { rule: "Host(`a`,`b`)", service: a@file } } }'), [
    { level: 'error', at: 'http.routers.a.rule', message: 'Host(`a`) || Host(`b`)' },
  ])
})

t.test('explain does not say "no problems" where there is no server', async (t) => {
  const withoutServer = [{ service: 'http.services.a', why: 'it is critical' }]
  t.match(
    explainText({ counts: { servers: 1 }, withoutServer }).at(-1),
    /^no server: http.services.a .*critical$/,
  )
  t.match(explainText({ counts: { servers: 0 } }).at(-1), /^no server: .*traefik.enable=true$/)
  t.equal(explainText({ counts: { servers: 1 } }).at(-1), 'no problems')
})

t.test('the command', async (t) => {
  const folder = t.testdir()
  const file = join(folder, 'x.yaml')
  writeFileSync(file, 'http: { routers: {} }')
  t.match(await runInProcess(['traefik', 'check', file]), {
    code: 1,
    out: /^error: http\.routers: .*standalone element\n$/,
    err: /1 of 1 findings are errors/,
  })
  writeFileSync(file, 'http: { middlewares: { m: { compress: true } } }')
  t.match(await runInProcess(['traefik', 'check', file]), {
    code: 0,
    out: /^ok: .*x\.yaml\n$/,
  })
  t.match(await runInProcess(['traefik', 'check', file, '--traefik', '2.11']), { code: 64 })
  t.match(await runInProcess(['traefik', 'check', join(folder, 'none')]), { code: 1, err: /cannot read/ })
})

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Document } from 'yaml'
import { envName } from '../../../agent/config/schema.ts'
import { certificate, NO_OPENSSL } from '../security/tls/openssl.ts'
import { loadConfig, SETTING_PATHS, SETTINGS } from '../tables.ts'

const base = t.testdir({ etc: { in: {} }, cwd: { in: {} }, home: { in: {} }, in: {} })
const before = process.cwd()

/** Hooks of the root would also run for the other files of this process. */
function enterFolder(t: Test): void {
  process.chdir(join(base, 'cwd'))
  t.teardown(() => process.chdir(before))
}

/** These also take a word or an address, which a relative path could be mistaken for, or are a command line. */
const ABSOLUTE_ONLY: readonly string[] = [
  'http.socket',
  'providers.docker.socket',
  'projects.admission.command',
  'lb.command',
]
/** Their names only end like those of paths. */
const NO_PATHS = ['certificates.directory', 'certificates.staging_directory', 'certificates.profile']
/** It cannot stand beside the password of the same receiver. */
const TOKEN = 'notify.nats.token_file'
const PATHS = SETTING_PATHS.filter(
  (key) =>
    (/(file|dir|directory|folder|socket)$/.test(key) || /\bpath\b/.test(SETTINGS[key].kind.allowed)) &&
    !ABSOLUTE_ONLY.includes(key) &&
    !NO_PATHS.includes(key) &&
    key !== TOKEN,
)
/** What the settings with paths need to take effect. */
const OTHERS = {
  'snapshots.every': '1h',
  'etcd.user': 'agent',
  'providers.cloudflare.zone': 'example.com',
  'providers.rfc2136.zone': 'example.org',
  'providers.rfc2136.server': '127.0.0.1:53',
  'notify.gotify.url': 'https://gotify.invalid',
  'notify.telegram.chat': '1',
  'notify.matrix.url': 'https://matrix.invalid',
  'notify.matrix.room': '!a:matrix.invalid',
  'notify.email.url': 'smtp://mail.invalid',
  'notify.email.from': 'a@example.com',
  'notify.email.to': 'b@example.com',
  'notify.email.user': 'a',
  'notify.nats.url': 'nats://nats.invalid',
  'notify.nats.user': 'a',
  'notify.mqtt.url': 'mqtt://mqtt.invalid',
  'notify.mqtt.user': 'a',
}

function load(settings: Record<string, string>, env: Record<string, string> = {}) {
  const document = new Document({})
  for (const [key, value] of Object.entries(settings)) document.setIn(key.split('.'), value)
  writeFileSync(join(base, 'etc/c.yaml'), String(document))
  const warnings: string[] = []
  const config = loadConfig({
    file: '../etc/c.yaml',
    flags: {},
    env: { HOME: join(base, 'home'), ...env },
    hostname: 'n1',
    isKeyOptional: true,
    onWarning: (line) => warnings.push(line),
  })
  return { read: (key: string) => SETTINGS[key].read(config), warnings }
}

t.test('every path follows the same rule', { skip: NO_OPENSSL }, async (t) => {
  enterFolder(t)
  const all = (value: (key: string) => unknown, name: (key: string) => string = String) =>
    Object.fromEntries(PATHS.map((key) => [name(key), String(value(key))]))
  const below = (start: string) => (key: string) => `${start}in/a.${key === 'tls.key_file' ? 'key' : 'pem'}`
  t.ok(PATHS.length > 25)
  for (const [start, folder] of Object.entries({ './': 'etc', '': 'etc', '../': '', '~/': 'home' })) {
    certificate(join(base, folder, 'in'), 'a')
    const { read } = load({ ...OTHERS, ...all(below(start)) })
    t.strictSame(all(read), all(below(`${join(base, folder)}/`)), `"${start}" in the file`)
  }
  certificate(join(base, 'cwd/in'), 'a')
  const { read } = load({ ...OTHERS, 'providers.tailscale': 'true' }, all(below('./'), envName))
  t.strictSame(all(read), all(below(`${base}/cwd/`)), 'in a variable')
  t.equal(load({ 'notify.nats.url': 'nats://nats.invalid', [TOKEN]: './a' }).read(TOKEN), join(base, 'etc/a'))
  for (const key of ABSOLUTE_ONLY) t.throws(() => load({ [key]: './a' }), /absolute|start with "\/"/, key)
})

t.test('a file that was found from the working directory stays in use, with a warning', async (t) => {
  enterFolder(t)
  for (const folder of ['cwd', 'etc']) writeFileSync(join(base, folder, 'old'), '')
  for (const key of ['notify.ntfy.url_file', 'etcd.ca_file', 'tracing.headers_file'] as const) {
    const { read, warnings } = load({ [key]: './old' })
    t.equal(read(key), `${base}/cwd/old`)
    t.match(warnings.join(), `write "${base}/cwd/old"`)
  }
  t.equal(load({ data_dir: './old' }).read('data_dir'), `${base}/etc/old`)
  mkdirSync(join(base, 'cwd/run'))
  const { read } = load({ 'checks.docker_socket': 'run/docker.sock' })
  t.equal(read('checks.docker_socket'), `${base}/cwd/run/docker.sock`, 'a socket may appear later')
  process.chdir('../etc')
  t.strictSame(load({ 'tracing.headers_file': './old' }).warnings, [], 'both are the same folder')
})

t.test('a secret in the place of its file is refused and not repeated', async (t) => {
  enterFolder(t)
  mkdirSync(join(base, 'cwd/T0'))
  for (const secret of ['hunter2', 'T0/hunter2'])
    t.throws(() => load({ 'notify.ntfy.url_file': secret }), { message: /^(?!.*hunter2).*must name a file/s })
})

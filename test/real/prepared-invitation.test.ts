// @long: run by `npm run test:long`

import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parse } from 'yaml'
import { parseToken } from '../../agent/cluster/joining/token.ts'
import { inProcess } from '../agent/cli/run.ts'
import { MEMORY_DIR } from '../memory-dir.ts'
import { until } from '../until.ts'
import { startCommand } from './command.ts'
import { executable } from './executable.ts'
import { Host } from './invitations/host.ts'
import { reservePorts } from './ports.ts'

t.setTimeout(240_000)
const base = mkdtempSync(join(MEMORY_DIR, 'prepared-'))
const ports = reservePorts()
const [n1, n2, n3] = [
  await Host.create(base, 'n1', ports),
  await Host.create(base, 'n2', ports),
  await Host.create(base, 'n3', ports),
]
t.teardown(async () => {
  await Promise.all([n1, n2, n3].map((host) => host.kill()))
  ports.release()
  rmSync(base, { recursive: true })
})

const founder: string = parse(n1.read('constellation.yaml')).mesh.listen
const prepare = async (): Promise<string> => (await inProcess('invite', 'prepare', founder)).out.trim()
const token = await prepare()
const file = join(base, 'invitation.txt')
writeFileSync(file, token)

t.test('prepare needs an address and takes no terms', async (t) => {
  t.same(parseToken((await inProcess('invite', 'prepare', 'fd00::1')).out).addresses, ['[fd00::1]:7946'])
  t.match(await inProcess('invite', 'prepare', '0.0.0.0'), { code: 64, err: /cannot be dialled/ })
  t.match(await inProcess('invite', 'prepare', founder, '--uses', '2'), { code: 64, err: /takes no --uses/ })
})

t.test('a host waits for the founder, and joins once that has the invitation', async (t) => {
  t.match(await n2.run('join', file), { code: 75, err: /no member answers/ })
  const joining = startCommand(await executable(), ['join', file, '--wait', '3m', '--config', n2.file], {
    timeoutMs: 200_000,
  })
  t.teardown(() => joining.signal('SIGKILL'))
  await until(() => joining.err().includes('waiting: no member answers'))
  const init = () => n1.run('init', '--advertise', '127.0.0.1', '--invitation', file, '--uses', '1')
  t.match(await init(), { code: 0, out: /admits nobody until you repeat this/ })
  await n1.start()
  t.notMatch((await n1.run('init', '--no-invite')).out, 'cstjoin')
  t.match((await n1.run('invite', 'list')).out, 'no invitations')
  await until(() => joining.err().includes('has not finished there'))
  const { out } = await init()
  t.match(out, /admits 1 more host until/)
  t.notMatch(out, 'cstjoin')
  t.match(await joining.ended, { code: 0, out: /admits it as n2/ })
  await n2.start()
  await until(() => !n2.footprint().join().includes('joining-'), { why: 'the pending identity is gone' })
  t.match(await n2.run('join', file), { code: 0, out: /^n2 is already a member.*\n$/ })
  t.match(await init(), { code: 0, out: /was used, and admits no more/ })
})

t.test('it ends like any other, and cannot be brought back', async (t) => {
  t.match(await n3.run('join', file, '--wait', '3m'), { code: 1, err: /was used by n2/ })
  await n1.run('invite', 'revoke', token)
  t.match(await n1.run('init', '--invitation', file), { code: 0, out: /was revoked/ })
  t.match(await n3.run('join', file), { code: 1, err: /was revoked/ })
  t.match(await n1.run('init', '--invitation', await prepare()), {
    code: 1,
    err: /only a cluster of one host/,
  })
  t.match(await n3.run('init', '--invitation', await n1.invite()), { code: 64, err: /a cluster that exists/ })
})

t.test('no file and no log has its secret', async (t) => {
  const secret = Buffer.from(parseToken(token).secret)
  const files = readdirSync(n1.folder, { recursive: true, encoding: 'utf8' }).map((name) =>
    join(n1.folder, name),
  )
  const all = Buffer.concat([
    Buffer.from(n1.log()),
    ...files.filter((path) => statSync(path).isFile()).map((path) => readFileSync(path)),
  ])
  t.ok(all.includes('maskedSecret'), 'the record is among what is searched')
  for (const form of [token, secret, secret.toString('hex'), secret.toString('base64')])
    t.notOk(all.includes(form))
})

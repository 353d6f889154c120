// @long: run by `npm run test:long`

import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { digShort } from '../../../real/dns-tools.ts'
import { BIND_MISSING, type Bind, startBind } from '../servers/bind.ts'
import { ZONE } from '../servers/test-zone.ts'
import { writerConformance } from './conformance.ts'
import {
  at,
  create,
  failures,
  fencing,
  kinds,
  move,
  ONE,
  owners,
  SIX,
  set,
  signal,
  THREE,
  TWO,
  write,
} from './steps.ts'

const APP = at('app')
const needsBind = { skip: BIND_MISSING }

async function start(t: Test, options: Parameters<typeof startBind>[0] = {}): Promise<Bind> {
  const bind = await startBind(options)
  t.teardown(() => bind.stop())
  return bind
}

t.test('BIND with transfers', needsBind, async (t) => writerConformance(t, await startBind()))

t.test('BIND without transfers', needsBind, async (t) =>
  writerConformance(t, await startBind({ transfer: false, algorithm: 'hmac-sha512' })),
)

t.test('the server refuses the late messages of an earlier holder', needsBind, async (t) => {
  const bind = await start(t)
  await write(bind.writer(), [create(ZONE, ONE)], fencing(9))
  // The first held message is the change itself, the second one raises the fence.
  for (const token of [9, 20]) {
    const held = bind.faults.hold('write')
    const late = t.rejects(write(bind.writer(), [move(ZONE, ONE, TWO)], fencing(token)), {
      code: 'DNS_FENCED',
    })
    await held.arrived
    await write(bind.writer(), [], fencing(token + 1))
    const before = await bind.records()
    await held.release()
    await late
    t.strictSame(await bind.records(), before)
  }
  const fence = (await bind.records()).find(({ name }) => name.startsWith('fence-'))
  await bind.remove(fence?.name ?? '', 'TXT', 'cluster=home,token=21')
  await bind.add(fence?.name ?? '', 'TXT', 'what is this?')
  t.strictSame(
    await write(bind.writer(), [move(ZONE, ONE, THREE)], fencing(21)),
    [],
    'a spoiled fence is mended',
  )
  await t.rejects(write(bind.writer(), [], fencing(20)), { code: 'DNS_FENCED' })
  t.strictSame(await write(bind.writer(), [move(ZONE, THREE, ONE)], fencing(2, 'home+1-0123abcd')), [])
  await t.rejects(write(bind.writer(), [], fencing(99)), { code: 'DNS_FENCED', message: /recovered/ })
})

for (const lines of [[`* A ${ONE}`, '* TXT "v=spf1 -all"'], ['* CNAME ns']]) {
  t.test(`queries do not take the answer of ${lines[0]} for a record`, needsBind, async (t) => {
    const bind = await start(t, { transfer: false, lines })
    const writer = bind.writer()
    const byWildcard = await digShort(bind.port, APP)
    t.strictSame(await writer.read([APP], signal), { records: [], isWhole: false })
    t.strictSame(await write(writer, [create(APP, ONE)]), [])
    t.strictSame(await owners(writer, APP), { [ONE]: 'home' })
    await bind.remove(APP, 'A', ONE)
    t.strictSame(await digShort(bind.port, APP), byWildcard, 'the left-over marker hides nothing')
    t.strictSame(await owners(writer, APP), {})
  })
}

t.test('a transfer of several messages counts only as a whole', needsBind, async (t) => {
  const hosts = Array.from({ length: 3000 }, (_, i) => `host-${i} A ${ONE}`)
  const odd = ['@ MX 10 ns', '_sip._tcp SRV 1 2 5060 ns', 'text TXT "a" "b"', 'odd\\.one TYPE999 \\# 1 ff']
  const bind = await start(t, { lines: [...hosts, ...odd], algorithm: 'hmac-md5' })
  const values = (await bind.writer().read([], signal)).records.map(({ value }) => value)
  t.equal(values.length, 3007)
  for (const value of [`10 ns.${ZONE}`, `1 2 5060 ns.${ZONE}`, 'ab', '\\# 1 ff'])
    t.ok(values.includes(value), value)
  bind.faults.next('read', 'break-off')
  await t.rejects(bind.writer().read([], signal), { code: 'DNS_UNAVAILABLE' })
})

t.test('a narrow policy refuses single changes', needsBind, async (t) => {
  const grants = `grant agent subdomain _constellation.${ZONE} TXT; grant agent subdomain ${APP} A(2);`
  const bind = await start(t, { grants })
  const writer = bind.writer()
  const longest = `${`${'x'.repeat(59)}.`.repeat(3)}${'x'.repeat(57)}.${APP}`
  const refusals = await write(writer, [
    create(ZONE, ONE),
    create(APP, SIX),
    create(APP, ONE),
    create(longest, ONE),
  ])
  t.strictSame(kinds(refusals), ['denied', 'denied'])
  t.strictSame(await owners(writer, longest), { [ONE]: 'home' })
  t.match(await write(writer, [create(`many.${APP}`, ONE, TWO, THREE)]), [
    { kind: 'denied', why: /does not serve 203/ },
  ])
  t.match(await failures(writer, [APP]), /^write: .*REFUSED.*AAAA records of app/)
  await bind.add(APP, 'A', TWO)
  t.match(await write(writer, [{ before: { ...set(APP, ONE), ttlSeconds: 300 }, after: set(APP, ONE) }]), [
    { why: /shares its TTL/ },
  ])
})

t.test('check names the step that fails', needsBind, async (t) => {
  const bind = await start(t, { grants: '' })
  const writer = bind.writer()
  t.match(await failures(writer), /^write: .*TXT records below _constellation/)
  await t.rejects(write(writer, []), { code: 'DNS_DENIED' })
  t.match(await failures(bind.writer({ zone: 'other.example' })), /^zone: .*REFUSED/)
  const { now } = Date
  Date.now = () => now() + 1_050_000
  const late = await failures(writer).finally(() => {
    Date.now = now
  })
  t.match(late, /^clock: .*differ by 10\d\d s/)
  const { keyFile } = bind.options
  const key = readFileSync(keyFile, 'utf8')
  for (const [text, why] of [
    [key.replace(/secret ".*"/, 'secret "b3RoZXI="'), /^credentials: .*another secret/],
    [key.replace('agent', 'nobody'), /^credentials: .*no key nobody/],
    [key.replace('sha256', 'sha1'), /^credentials: .*hmac-sha1/],
    [key + key, /^credentials: .*exactly one key/],
  ] as const) {
    writeFileSync(keyFile, text)
    t.match(await failures(writer), why)
    await t.rejects(writer.read([], signal), { code: 'DNS_DENIED' })
  }
  rmSync(keyFile)
  t.match(await failures(writer), /^credentials: .* does not exist/)
})

import type { Test } from 'tap'
import type { DnsWriter } from '../../../../providers/public-dns/writer.ts'
import { type TestZone, ZONE } from '../servers/test-zone.ts'
import {
  at,
  create,
  drop,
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

interface Scene {
  readonly server: TestZone
  readonly writer: DnsWriter
  /** A name that no other case uses. */
  readonly name: string
  /** The owner that the writer shows for records of the cluster. */
  readonly ours: string | null
}

const UNAVAILABLE = { code: 'DNS_UNAVAILABLE' }

const CASES: Readonly<Record<string, (t: Test, scene: Scene) => Promise<void>>> = {
  async 'creates, changes and deletes, and leaves nothing behind'(t, { server, writer, name, ours }) {
    await write(writer, [])
    const before = await server.records()
    const names = [ZONE, at('*'), name, `*.${name}`, `${'x'.repeat(63)}.${name}`]
    t.strictSame(
      await write(
        writer,
        names.flatMap((each) => [create(each, ONE, TWO), create(each, SIX)]),
      ),
      [],
    )
    t.strictSame(
      await write(
        writer,
        names.map((each) => ({ before: set(each, ONE, TWO), after: set(each, TWO, THREE) })),
      ),
      [],
    )
    for (const each of names) {
      t.strictSame(await server.addresses(each), [SIX, TWO, THREE])
      t.strictSame(await owners(server.writer(), each), { [SIX]: ours, [TWO]: ours, [THREE]: ours })
    }
    t.notMatch(JSON.stringify(await writer.read(names, signal)), '_constellation')
    t.strictSame(
      await write(
        writer,
        names.flatMap((each) => [drop(each, TWO, THREE), drop(each, SIX)]),
      ),
      [],
    )
    t.strictSame(await server.records(), before)
  },

  async 'reads back what normalise promised'(t, { writer, name, ours }) {
    let before = null
    for (const wish of [{ ttlSeconds: 5 }, { ttlSeconds: 900 }, { proxied: true }, { ttlSeconds: 200_000 }]) {
      const [after] = await writer.normalise([{ ...set(name, SIX), ...wish }], signal)
      if (after === undefined) throw new Error('the set was left out')
      t.strictSame(await write(writer, [{ before, after }]), [])
      const found = (await writer.read([name], signal)).records.filter((record) => record.name === name)
      t.strictSame(found, [
        { name, type: 'AAAA', value: SIX, ttlSeconds: after.ttlSeconds, proxied: after.proxied, owner: ours },
      ])
      before = after
    }
  },

  async 'refuses what the zone cannot hold, and applies the rest'(t, { server, writer, name }) {
    const bad = [
      'other.example',
      `x${ZONE}`,
      at('a b'),
      at('x'.repeat(64)),
      at('a.*'),
      at('x._constellation'),
    ]
    t.strictSame(
      await writer.normalise(
        bad.map((each) => set(each, ONE)),
        signal,
      ),
      [],
    )
    const changes = [...bad.map((each) => create(each, ONE)), create(`a.${name}`, 'nonsense')]
    t.strictSame(
      kinds(await write(writer, [...changes, create(name, ONE)])),
      changes.map(() => 'denied'),
    )
    t.strictSame(await server.addresses(name), [ONE])
  },

  async 'an address that a person adds beside ours stays foreign and keeps its TTL'(
    t,
    { server, writer, name, ours },
  ) {
    await write(writer, [create(name, ONE)])
    await server.add(name, 'A', THREE, 777)
    t.strictSame(await write(writer, [move(name, ONE, TWO)]), [])
    t.strictSame(await owners(writer, name), { [TWO]: ours, [THREE]: null })
    t.strictSame(
      kinds(await write(writer, [move(name, TWO, THREE)])),
      ['conflict'],
      'no adoption by accident',
    )
    await write(writer, [{ before: set(name, TWO), after: { ...set(name, TWO), ttlSeconds: 120 } }])
    t.strictSame(await write(writer, [drop(name, TWO)]), [])
    t.strictSame(
      (await server.records()).filter((each) => each.name === name),
      [{ name, type: 'A', value: THREE, ttlSeconds: 777 }],
    )
  },

  async 'an edit after the reading is a conflict that holds up no other change'(t, { server, writer, name }) {
    const [alias, taken, free] = [`alias.${name}`, `taken.${name}`, `free.${name}`]
    await write(writer, [create(name, ONE)])
    const reading = await writer.read([name, alias, taken, free], signal)
    await server.remove(name, 'A', ONE)
    await server.add(name, 'A', THREE)
    await server.add(alias, 'CNAME', 'other.example')
    await server.add(taken, 'A', THREE)
    const changes = [move(name, ONE, TWO), create(alias, TWO), create(free, TWO), create(taken, TWO)]
    t.strictSame(kinds(await writer.apply(changes, reading, fencing(), signal)), [
      'conflict',
      'conflict',
      'conflict',
    ])
    t.strictSame(await Promise.all([name, alias, taken, free].map(server.addresses)), [
      [THREE],
      [],
      [THREE],
      [TWO],
    ])
    t.strictSame(await owners(writer, name), { [THREE]: null })
  },

  async 'a name keeps its address if the one of the other type is refused'(t, { server, writer, name }) {
    await write(writer, [create(name, ONE)])
    t.strictSame(kinds(await write(writer, [drop(name, ONE), create(name, 'no:address')])), [
      'denied',
      'conflict',
    ])
    t.strictSame(await server.addresses(name), [ONE])
    t.strictSame(await write(writer, [drop(name, ONE), create(name, SIX)]), [])
    t.strictSame(await server.addresses(name), [SIX])
  },

  async 'writes nothing below a delegation'(t, { server, writer, name }) {
    await server.add(name, 'NS', 'ns.other.example')
    t.match(await write(writer, [create(`app.${name}`, ONE)]), [{ kind: 'conflict', why: /delegated/ }])
  },

  async 'a left-over marker claims no later record'(t, { server, writer, name, ours }) {
    await write(writer, [create(name, ONE, TWO)])
    await server.remove(name, 'A', ONE)
    await server.remove(name, 'A', TWO)
    t.strictSame(
      (await server.records()).filter((each) => each.name.endsWith(name)),
      [],
      'nothing hides a wildcard',
    )
    t.strictSame(await write(writer, [create(name, TWO)]), [], 'nor does it block our own record')
    await server.add(name, 'A', ONE)
    t.strictSame(await owners(writer, name), { [ONE]: null, [TWO]: ours })
    await server.remove(name, 'A', TWO)
    await writer.apply([], await writer.read([name], signal), fencing(), signal)
    await server.add(name, 'A', TWO)
    t.strictSame(await owners(writer, name), { [ONE]: null, [TWO]: null })
  },

  async 'adopts a record, and knows those of external-dns'(t, { server, writer, name, ours }) {
    await server.add(name.toUpperCase(), 'A', ONE)
    await server.add(name, 'AAAA', SIX)
    await server.add(`aaaa-${name}`, 'TXT', 'heritage=external-dns,external-dns/owner=default')
    t.strictSame(await owners(writer, name), { [ONE]: null, [SIX]: 'external-dns' })
    t.strictSame(await write(writer, [move(name, ONE, ONE)]), [])
    t.strictSame(await owners(writer, name), { [ONE]: ours, [SIX]: 'external-dns' })
  },

  async 'two clusters share a zone and a name, whatever their tokens'(t, { server, writer, name, ours }) {
    const theirs = ours && 'office'
    await write(server.writer(), [create(name, ONE)], fencing(9000, 'office'))
    t.strictSame(await write(writer, [create(name, TWO)]), [])
    t.strictSame(await write(server.writer(), [move(name, ONE, THREE)], fencing(9000, 'office')), [])
    t.strictSame(await owners(writer, name), { [TWO]: ours, [THREE]: theirs })
    await write(writer, [move(name, THREE, THREE)])
    t.strictSame(await owners(writer, name), { [TWO]: ours, [THREE]: ours }, 'one adopts from the other')
  },

  async 'writes nothing once the lease is lost'(t, { server, writer, name }) {
    const reading = await writer.read([name], signal)
    const { read, write: writes } = server.faults.requests
    const lostMeanwhile = { ...fencing(), holds: () => server.faults.requests.read === read }
    await t.rejects(writer.apply([create(name, ONE)], reading, lostMeanwhile, signal), { code: 'DNS_FENCED' })
    t.equal(server.faults.requests.write, writes)
  },

  async 'a round without changes writes nothing'(t, { server, writer, name }) {
    await write(writer, [create(name, ONE)])
    const writes = server.faults.requests.write
    await write(server.writer(), [])
    t.equal(server.faults.requests.write, writes)
  },

  async 'lost answers end in one marked record'(t, { server, writer, name, ours }) {
    await write(writer, [create(name, ONE)])
    server.faults.always('write', 'lose-answer')
    for (let round = 0; round < 3 && ONE in (await owners(writer, name)); round++) {
      await t.rejects(write(server.writer(), [move(name, ONE, TWO)]), UNAVAILABLE)
      t.strictSame(Object.values(await owners(writer, name)), [ours])
    }
    t.strictSame(await server.addresses(name), [TWO])
  },

  async 'a failed or partial read is an error'(t, { server, writer, name }) {
    await writer.read([name], signal)
    for (const fault of ['break-off', 'error', 'lose-answer'] as const) {
      server.faults.always('read', fault)
      await t.rejects(writer.read([name], signal), UNAVAILABLE, fault)
    }
    t.match(await failures(writer), /^server: .*$/)
  },

  async 'a request ends with its time or its signal'(t, { server, writer, name }) {
    const held = server.faults.hold('read')
    const controller = new AbortController()
    const reading = server.writer({ timeoutMs: 3_600_000 }).read([name], controller.signal)
    await held.arrived
    controller.abort()
    await t.rejects(reading, UNAVAILABLE)
    await t.rejects(writer.read([name], controller.signal), UNAVAILABLE)
    server.faults.always('read', { delayMs: 3_600_000 })
    await t.rejects(server.writer({ timeoutMs: 30 }).read([name], signal), {
      ...UNAVAILABLE,
      message: /30 ms/,
    })
  },

  async 'check passes and changes nothing'(t, { server, writer }) {
    const before = await server.records()
    const steps = await writer.check(signal)
    t.strictSame(
      steps.map(({ step }) => step),
      ['server', 'credentials', 'clock', 'zone', 'read', 'write'],
    )
    t.strictSame(
      steps.slice(3).map(({ result }) => result),
      ['ok', 'ok', 'ok'],
    )
    t.strictSame(await server.records(), before)
  },

  async 'applies more changes than one request holds'(t, { server, writer, name }) {
    const changes = Array.from({ length: 260 }, (_, i) => create(`host-${i}.${name}`, ONE))
    const writes = server.faults.requests.write
    t.strictSame(await writer.apply(changes, await writer.read([], signal), fencing(), signal), [])
    t.equal((await server.records()).filter((record) => record.name.endsWith(name)).length, 260)
    t.ok(server.faults.requests.write - writes <= 4, 'in few requests')
  },
}

/** What every DnsWriter has to do. The server has the zone `ZONE`, without addresses at its apex and wildcard, and is stopped at the end. */
export async function writerConformance(t: Test, server: TestZone): Promise<void> {
  t.teardown(() => server.stop())
  for (const [i, [title, run]] of Object.entries(CASES).entries()) {
    await t.test(title, async (t) => {
      t.teardown(() => server.faults.clear())
      const writer = server.writer()
      await run(t, { server, writer, name: at(`case-${i}`), ours: writer.marks ? 'home' : null })
    })
  }
}

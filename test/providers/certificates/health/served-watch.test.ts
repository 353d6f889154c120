import t from 'tap'
import type { Certificate } from '../../../../providers/certificates/certificate.ts'
import type { Handshake } from '../../../../providers/certificates/health/handshake.ts'
import { routedNames, routesIn } from '../../../../providers/certificates/health/routed-names.ts'
import { HANDSHAKES_MAX, ServedWatch } from '../../../../providers/certificates/health/served-watch.ts'
import { coverage, targetsOf } from '../../../../providers/certificates/health/targets.ts'
import { certificateFor } from './made-up.ts'

const LOOK_MS = 2000
const signal = new AbortController().signal

function shown(fingerprint: string, more: object = {}): Handshake {
  const dates = { notBefore: 0, notAfter: 1e12 }
  return {
    kind: 'shown',
    fingerprint,
    issuer: 'CA',
    isTraefikDefault: false,
    fits: true,
    chainError: null,
    ...dates,
    ...more,
  }
}
const DEFAULT = shown('default', { isTraefikDefault: true, fits: false })

/** A Traefik at port 443 that shows the certificates in `has`, and the watch on it. */
function site(certificates: readonly Certificate[]) {
  const world = {
    now: 0,
    handshakes: 0,
    has: certificates,
    targets: targetsOf(certificates, routedNames([])),
    pollMs: 1000,
    answer: (_port: number, _name: string): Handshake | undefined => undefined,
    ports: [443],
  }
  let covering = { of: world.has, find: coverage(world.has) }
  const watch = new ServedWatch({
    shake: async ({ port }, name) => {
      world.handshakes += 1
      if (covering.of !== world.has) covering = { of: world.has, find: coverage(world.has) }
      const [own] = covering.find(name)
      return world.answer(port, name) ?? (own === undefined ? DEFAULT : shown(own.fingerprint))
    },
    places: () => world.ports.map((port) => ({ host: 'here', port })),
    fetchedAgoMs: () => world.now % world.pollMs,
    clock: { now: () => world.now, wall: () => world.now },
  })
  /** Answers the verdicts at the end, and notes in `ever` all that were seen on the way. */
  const ever = new Set<string>()
  const run = async (seconds: number): Promise<Record<string, number>> => {
    for (const end = world.now + seconds * 1000; world.now < end; world.now += LOOK_MS) {
      const before = world.handshakes
      await watch.look(world.targets, signal)
      if (world.handshakes - before > HANDSHAKES_MAX + 5) throw new Error('too many handshakes in one look')
      for (const { verdict } of watch.observations()) ever.add(verdict)
    }
    const byVerdict = Map.groupBy(watch.observations(), ({ verdict }) => verdict)
    return Object.fromEntries([...byVerdict].map(([verdict, all]) => [verdict, all.length]))
  }
  return { world, watch, run, ever }
}

const many = (count: number) => Array.from({ length: count }, (_, i) => certificateFor([`app${i}.test`]))

t.test('500 certificates are seen once, and then cost one handshake a look', async (t) => {
  const { world, run } = site(many(500))
  t.strictSame(await run(16), { cluster: 500 })
  t.ok(world.handshakes <= 502, `${world.handshakes} handshakes`)
  world.handshakes = 0
  await run(600)
  t.equal(world.handshakes, 300)
})

t.test('one certificate costs four handshakes a minute, and none costs nothing', async (t) => {
  const one = site(many(1))
  await one.run(2)
  one.world.handshakes = 0
  await one.run(64)
  t.equal(one.world.handshakes, 4)
  const none = site([])
  await none.run(60)
  t.equal(none.world.handshakes, 0)
})

t.test('a Traefik that restarts without them is found out for all names, and so is its repair', async (t) => {
  const all = many(500)
  const { world, run } = site(all)
  await run(60)
  world.has = []
  t.strictSame(await run(44), { default: 500 })
  world.handshakes = 0
  await run(60)
  t.ok(world.handshakes <= 30, 'it is as cheap while they are wrong')
  world.has = all
  t.strictSame(await run(20), { cluster: 500 })
})

for (const pollMs of [50, 5000, 60_000]) {
  t.test(`renewals raise no alarm for a Traefik that polls every ${pollMs} ms`, async (t) => {
    const { world, run, ever } = site(many(1))
    world.pollMs = pollMs
    await run(4)
    for (let renewal = 0; renewal < 10; renewal++) {
      const next = many(1)
      world.targets = targetsOf(next, routedNames([]))
      // It applies them 2 s after its next poll.
      await run((pollMs - (world.now % pollMs)) / 1000 + 2)
      world.has = next
      await run(renewal * 2)
    }
    t.strictSame([...ever], ['cluster'])
  })
}

t.test('an old certificate that stays is reported, also across the next renewal', async (t) => {
  const { world, run } = site(many(1))
  await run(4)
  world.targets = targetsOf(many(1), routedNames([]))
  t.strictSame(await run(4), {})
  t.strictSame(await run(8), { own: 1 })
  world.targets = targetsOf(many(1), routedNames([]))
  t.strictSame(await run(2), { own: 1 })
})

t.test('a Traefik that has fetched nothing since is not blamed', async (t) => {
  const { world, run } = site(many(1))
  world.has = []
  world.pollMs = Number.POSITIVE_INFINITY
  t.strictSame(await run(120), {})
})

t.test('another program at the port is not taken for Traefik', async (t) => {
  const { world, watch, run } = site(many(2))
  world.answer = (port) => (port === 443 ? shown('nginx') : undefined)
  t.strictSame(await run(60), {})
  t.equal(watch.isLost, true)
  world.ports = [443, 8443]
  t.strictSame(await run(12), { cluster: 2 })
  t.has(watch, { isLost: false, place: { port: 8443 } })
})

t.test('a Traefik with a default certificate of its own is known by those of the cluster', async (t) => {
  const { world, run } = site(many(2))
  world.answer = (_, name) => (name === 'app0.test' ? undefined : shown('custom', { fits: false }))
  t.strictSame(await run(12), { cluster: 1, invalid: 1 })
})

t.test('sniStrict is an answer; a client certificate that we lack, or silence, is none', async (t) => {
  const { world, watch, run } = site(many(100))
  world.answer = (_, name) => {
    if (name === 'app1.test') return { kind: 'failed', why: 'ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE' }
    return /^app[1-9]/.test(name) ? undefined : { kind: 'unknown-name' }
  }
  t.strictSame(await run(16), { cluster: 98, none: 1 })
  world.answer = () => ({ kind: 'failed', why: 'no answer' })
  world.handshakes = 0
  t.strictSame(await run(20), {})
  t.equal(watch.isLost, true)
  t.ok(world.handshakes < 10, `${world.handshakes} timeouts`)
})

t.test('the names to ask for', async (t) => {
  const document = {
    http: {
      routers: { a: { rule: 'Host(`App.test`) || Host(`x.y.test`)' }, b: { rule: 'PathPrefix(`/`)' } },
    },
    tcp: {
      routers: {
        db: { rule: 'HostSNI(`db.test`)', tls: {} },
        own: { rule: 'HostSNI(`own.test`)', tls: { passthrough: true } },
        plain: { rule: 'HostSNI(`*`)' },
      },
    },
  }
  const served = [certificateFor(['*.test', '192.0.2.1']), certificateFor(['own.test', 'spare.test'])]
  const names = () =>
    targetsOf(served, routedNames(routesIn(document))).map(({ name, isRouted }) => `${name} ${isRouted}`)
  t.strictSame(names(), ['app.test true', 'db.test true', '*.test false', 'spare.test false'])
  Object.assign(document.tcp.routers.plain, { tls: { passthrough: true } })
  t.strictSame(names(), ['app.test true', 'db.test true'], 'a router may pass all others through')
})

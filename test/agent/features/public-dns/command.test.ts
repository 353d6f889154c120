import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { DnsWriterError } from '../../../../providers/public-dns/errors.ts'
import { PublicDns } from '../../../../providers/public-dns/keeper/public-dns.ts'
import { MemoryWriter, POLICY, standing, World } from '../../../providers/public-dns/keeper/world.ts'
import { runInProcess } from '../../cli/run.ts'
import { harness } from '../../http/harness.ts'

/** The routes of an agent with the unconfirmed zones z.test and y.test, of which the cluster wants the apex. */
async function serve(t: Test) {
  const world = new World({ dryRun: 'until_confirmed' })
  const [z, y] = [world.writer, Object.assign(new MemoryWriter(), { zone: 'y.test' })] as const
  const zones = [z, y].map((writer) => ({
    ...world.options,
    name: writer.zone,
    writer,
    policy: { ...POLICY, zone: writer.zone, siblings: [z.zone, y.zone], names: ['apex' as const] },
  }))
  const metrics = new Registry()
  const keeper = new PublicDns(
    { node: 'n1', zones },
    { ...world.collaborators, metrics, onAbility: () => {} },
  )
  const { app } = harness({ publicDns: { ask: (order) => keeper.answer(order) } })
  t.teardown(() => app.close())
  const address = await app.listen({ host: '127.0.0.1', port: 0 })
  return {
    app,
    keeper,
    zones,
    z,
    y,
    metrics,
    dns: (...args: string[]) => runInProcess(['dns', ...args, '--http-addr', address]),
  }
}

t.test('plan names the command that confirms one zone', async (t) => {
  const { dns, z, y, metrics } = await serve(t)
  const { out } = await dns('plan', 'Z.test.')
  t.match(out, /create +z.test +A +- +192.0.2.2 \(60s\) +planned/)
  t.match(await dns(...(/confirm: constellation dns (.*)/.exec(out)?.[1]?.split(' ') ?? [])), {
    code: 0,
    out: /applied/,
  })
  t.strictSame([z.at('z.test'), y.records], [['192.0.2.2'], []])
  t.match((await dns()).out, /z.test +webhook +n1 +changing/)
  t.equal((await dns('export', 'y.test')).out, '; y.test (webhook)\ny.test. 60 IN A 192.0.2.2 ; lb\n')
  t.match(await metrics.metrics(), 'changes_total{zone="z.test",action="create",result="applied"} 1')
})

t.test('new settings reach a confirmed zone without a restart', async (t) => {
  const { dns, keeper, zones } = await serve(t)
  await dns('apply')
  keeper.configure(zones.map((zone) => ({ ...zone, policy: { ...zone.policy, ttlSeconds: 5 } })))
  t.match((await dns('plan', 'z.test')).out, /192.0.2.2 \(60s\) +192.0.2.2 \(5s\)/)
})

t.test('adopt replaces only the names that it is given', async (t) => {
  const { dns, z, y } = await serve(t)
  for (const each of [z, y])
    each.records = [standing(each.zone, 'A', '10.9.9.9'), standing(`nas.${each.zone}`, 'A', '10.9.9.8')]
  t.match((await dns('apply')).out, 'constellation dns adopt z.test')
  t.match(
    (await dns('adopt', 'z.test', '--dry-run')).out,
    /adopt +z.test +A +10.9.9.9 \(300s\) +192.0.2.2 \(60s\) +planned/,
  )
  t.match(await dns('adopt', 'z.test', 'nas.z.test'), {
    code: 1,
    out: /no node or service asks for this name/,
  })
  t.strictSame(z.changes, [])
  t.equal((await dns('adopt', 'z.test')).code, 0)
  t.strictSame([z.at('z.test'), y.changes], [['192.0.2.2'], []])
})

t.test('a zone that fails ends the command with 1 and does not hold up the other', async (t) => {
  const { dns, z, y } = await serve(t)
  z.failure = new DnsWriterError('DNS_DENIED', 'wrong token')
  t.match(await dns('check'), {
    code: 1,
    out: /credentials +failed +wrong token/,
    err: /credentials \(z.test\)/,
  })
  t.match(await dns('plan'), { code: 1, err: /no plan for z.test/ })
  const { code, out } = await dns('apply', '--json')
  t.strictSame(
    [code, JSON.parse(out).error.message, y.at('y.test')],
    [1, 'z.test: wrong token', ['192.0.2.2']],
  )
})

t.test('a mistaken request writes nothing', async (t) => {
  const { app, z, y } = await serve(t)
  for (const [path, status, payload = ''] of [
    ['apply?zones=z.test', 400],
    ['apply', 400, '{"zone":"z.test"}'],
    ['apply?names=z.test', 400],
    ['apply?zone=', 404],
    ['apply?zone=x.test', 404],
    ['apply?plan=1', 409],
    ['apply?zone=z.test&plan=', 409],
    ['adopt', 400],
    ['adopt?names=a%20b', 400],
    ['adopt?names=www', 404],
  ] as const) {
    t.equal(
      (await app.inject({ method: 'PUT', url: `/api/v1/dns/${path}`, payload })).statusCode,
      status,
      path,
    )
  }
  t.strictSame([z.changes, y.changes], [[], []])
})

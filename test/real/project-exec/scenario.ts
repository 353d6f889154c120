import { randomBytes } from 'node:crypto'
import type { ContainerInspectInfo } from 'dockerode'
import t from 'tap'
import { findCompose } from '../../../providers/projects/runner/plan/compose-program.ts'
import { until } from '../../until.ts'
import { leavingScenario } from './leaving.ts'
import { outputScenario } from './output.ts'
import { openShop, PATIENT } from './shop.ts'

t.setTimeout(400_000)
const SLOW = { timeout: 150_000 }
const shop = await openShop(t)
const { engine, n1, n2, cli, shell, oneOffs } = shop
const oneOffRuns = () =>
  until(async () => (await oneOffs()).find(({ State }) => State === 'running'), PATIENT)
const noneIsLeft = () => until(async () => (await oneOffs()).length === 0, PATIENT)

for (const verb of ['exec', 'run']) {
  await t.test(`${verb}: streams and options`, SLOW, async (t) => {
    const input = randomBytes(8_000_000)
    const script = 'busybox cat; echo $A $B $PWD $(busybox id -u) >&2; exit 7'
    const { out, ...rest } = await cli(`projects ${verb} shop db -u 12 -w /www -e A=hush-hush`, script, input)
    t.same(rest, { code: 7, err: 'hush-hush file /www 12\n' })
    t.ok(out === input.toString('latin1'), 'every byte comes back')
    const early = await cli(`projects ${verb} shop db`, 'busybox head -c 2000000', input)
    t.same([early.code, early.err, early.out.length], [0, '', 2_000_000], 'unread input costs no output')
  })

  await t.test(`${verb}: a terminal`, SLOW, async (t) => {
    const inner = `tty; stty rows 31 cols 91; stty -g; $C projects ${verb} shop db -- sh; echo code $?; stty -g`
    const { child, shows, ended } = shell(`exec script -qc '${inner}' /dev/null`)
    const [device] = await shows(/\/dev\/pts\/\d+/)
    await shows(/# /)
    child.stdin.write('sh -c "while sleep 0.1; do busybox stty size; done"\r')
    await shows(/31 91/)
    await shell(`stty -F ${device} rows 40`).ended
    await shows(/40 91/)
    child.stdin.write('\x03')
    await shows(/\^C.*# /s)
    child.stdin.write('exit 3\r')
    t.match(await ended, /\n([\da-f:]{40,})\r.*code 3\r\n\1\r/s, 'its modes are restored')
  })
}

await t.test('a one-off container', SLOW, async (t) => {
  await cli('projects exec shop db', 'echo 120 >/data/orders; echo 5 >/unnamed/x')
  const script =
    'busybox cat /data/orders /unnamed/x /run/secrets/password; busybox wget -qO- db/orders; sleep 999'
  const { child, shows } = shell(`exec $C projects run shop db -- sh -c '${script}' </dev/zero`)
  await shows(/^120\n5\nsesame120\n/)
  const { Id, Ports } = await oneOffRuns()
  const { Networks } = ((await engine.ask(`GET /containers/${Id}/json`)) as ContainerInspectInfo)
    .NetworkSettings
  t.same([Ports, Object.keys(Networks)], [[], ['shop_back', 'shop_default']])
  t.notMatch(JSON.stringify(Networks), /"(db|store|shop-db-1)"/)
  t.notMatch(JSON.stringify(await n1.json('/v1/agent/services')), /-run-/)
  child.kill('SIGKILL')
  await t.resolves(noneIsLeft(), 'it goes with its client, whose input it has never read')
  t.match(await cli('projects run shop db -- nope'), { code: 1, err: /"nope".*not found/ })
  t.match(await cli('projects exec shop db -- nope'), { err: /"nope".*not found/ }, 'exec says so too')
})

await t.test('restart', SLOW, async (t) => {
  await engine.ask('POST /containers/shop-db-1/stop')
  t.match(await cli('projects exec shop db', 'true'), {
    code: 1,
    err: /no running container.*projects restart shop db/,
  })
  t.has(await cli('projects run shop db --entrypoint busybox -- cat /unnamed/x'), { code: 0, out: '5\n' })
  t.match(await cli('projects restart shop db'), { code: 0, out: /healthy again: db\n/ })
  const before = await engine.stateOf('shop-db-1')
  t.match(await cli('projects restart shop'), { code: 0, out: /healthy again: app, db\n/ })
  const after = await engine.stateOf('shop-db-1')
  t.not(after.StartedAt, before.StartedAt)
  t.has(after, { Health: { Status: 'healthy' } })
})

await t.test('the audit log', SLOW, async (t) => {
  const { out } = await cli('audit --json')
  for (const verb of ['exec', 'run', 'restart']) t.match(out, new RegExp(`shop/${verb}"[^}]*"db",\\s*"n1"`))
  t.notMatch(out + n1.logText() + n2.logText(), /hush-hush|busybox/)
})

await t.test('plain Compose in the folder is named, and undone', SLOW, async (t) => {
  const named = /plain `docker compose` has created containers for [^;]*"db"/
  t.notMatch((await cli('status')).out, /plain `docker compose`/)
  const { program, args = [] } = (await findCompose(AbortSignal.timeout(30_000))) ?? {}
  await shell(`${program} ${args.join(' ')} run --rm -T app test 1 </dev/null`).ended
  const read = () => cli('projects exec shop app', 'busybox wget -qO- db/orders')
  await until(async () => (await read()).out === '120\n', { ...PATIENT, why: () => cli('projects shop') })
  await t.resolves(until(async () => named.test((await cli('status')).out), PATIENT))
})

await t.test('release hands the project to plain Compose, and a deploy takes it back', SLOW, (t) =>
  leavingScenario(t, shop),
)

await t.test('what ends a one-off container', SLOW, async (t) => {
  const orphan = cli('projects run shop db', 'sleep 999')
  await oneOffRuns()
  await n1.kill()
  t.match(await orphan, { code: 1, err: /n1: the connection to its agent broke off/ })
  n1.start()
  await t.resolves(noneIsLeft(), 'the next run of its agent')
  await until(async () => (await cli('projects stop shop')).code === 0, PATIENT)
  const late = shell(`$C projects run shop db -- sh -c 'busybox cat /data/orders; sleep 999'; echo code $?`)
  await t.resolves(late.shows(/^120/), 'one runs while the project is stopped')
  t.has(await cli('projects remove shop --volumes --yes'), { code: 0 })
  t.match(await late.ended, /was stopped: "shop" is being removed\ncode 1/)
  await noneIsLeft()
  t.notMatch(JSON.stringify(await engine.ask('GET /networks')), /shop_/)
})

await t.test('a deploy does what its plan says, and shows a log only in trouble', (t) =>
  outputScenario(t, shop),
)

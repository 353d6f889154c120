import t, { type Test } from 'tap'
import { LEVEL } from '../../../../../agent/cluster/levels/table.ts'
import {
  thenConfirming,
  thenStandby,
} from '../../../../../agent/features/projects/cli/watching/standby-goal.ts'
import { examineProject } from '../../../../../agent/features/projects/findings/project-findings.ts'
import { projectForecast } from '../../../../../agent/features/projects/forecast/forecast.ts'
import { setUpWriteFindings } from '../../../../../agent/features/projects/wiring/parts/findings.ts'
import { beginBackupRestore } from '../../../../../providers/projects/backups/restore/command.ts'
import type { WritesState } from '../../../../../providers/projects/model/standby.ts'
import { assign } from '../../../../../providers/projects/schedule/assigning.ts'
import { recordEpoch } from '../../../../../providers/projects/schedule/standby/switching.ts'
import { GATE_LABEL } from '../../../../../providers/reach/wishes.ts'
import { requestOf, WITH_DB, withKey } from '../api/server.ts'
import { endLines } from '../cli/scripted.ts'
import { PLACES, poolWith, site } from './site.ts'

const CONFIRMED = { standby: { isWanted: true, confirmsWrites: true } }
const CHANGED = WITH_DB.replace('nginx', 'nginx\n    command: x')
const withLabels = (...labels: string[]) =>
  WITH_DB.replace('traefik.enable=true', ['traefik.enable=true', ...labels.map((each) => `'${each}'`)].join())
const flat = (text: string) => text.replace(/\s+/g, ' ')

/** Runs `shop` on n1 with a standby on n2 that confirms its writes. */
async function confirming(t: Test) {
  const made = await site(t)
  const { record, change, cli } = made
  const enter = (writes: WritesState) => change({ standby: { ...record().standby, writes } })
  await made.protect()
  await made.deploy('-d --confirm-writes')
  await made.report('n1')
  await enter('confirming')
  return { ...made, enter, detail: async () => JSON.parse((await cli('projects shop --json')).out) }
}

t.test('the flag relabels the routed service of a running project, without a new version', async (t) => {
  const { protect, deploy, record, world } = await site(t)
  await protect()
  const [before] = record().assignments
  t.match(
    (await deploy('-d --verbose --confirm-writes')).out,
    /web +its writes are now confirmed.*db +keeps running/s,
  )
  t.match(record(), { rollout: null, standby: { writes: 'alone' } })
  t.same(
    record().assignments.map(({ holdsAnswers }) => holdsAnswers),
    [true, undefined],
  )
  t.ok(record().assignments[0].generation > before.generation)
  t.equal(world.levels.at(-1), LEVEL.confirmedWrites)
  t.match((await deploy('-d --no-confirm-writes')).out, /no longer confirmed/)
  t.same([record().standby?.writes, record().assignments[0].holdsAnswers], [undefined, undefined])
})

t.test('the label comes with a new version, and stays through a rollback to an earlier one', async (t) => {
  const { protect, deploy, record, settle, cli, context } = await site(t)
  await protect()
  await deploy('-d --confirm-writes', CHANGED)
  t.notOk(
    assign(record(), context.clusterOf()).assignments[0].holdsAnswers,
    'the old version is not restarted',
  )
  await settle()
  t.match(record().assignments[0], { version: 2, holdsAnswers: true })
  await cli('projects rollback shop -d')
  await settle()
  t.match(record().assignments[0], { version: 3, holdsAnswers: true })
})

t.test(
  'a rollback to a version without a route asks first, and the finding then names the way out',
  async (t) => {
    const { deploy, protect, record, settle, cli, change, context } = await site(t)
    await protect()
    await deploy('-d', WITH_DB.replace('traefik.enable=true', ''))
    await settle()
    await deploy('-d --confirm-writes', CHANGED)
    await settle()
    const asked = await cli('projects rollback shop -d')
    t.match(flat(asked.out + asked.err), /has no route, so its writes are not confirmed.*--yes/)
    t.equal(record().rollout, null)
    t.match(await cli('projects rollback shop -d --yes'), { code: 0 })
    await settle()
    await change({ standby: { ...record().standby, writes: 'alone' } })
    t.match(examineProject(record(), context.clusterOf()), [
      { code: 'project-writes-unconfirmed', remedy: /^Deploy it with a route/ },
    ])
  },
)

t.test('a later deploy keeps the option and its state, and cannot drop the last route', async (t) => {
  const { deploy, record, cli } = await confirming(t)
  t.match((await deploy('--dry-run --confirm-writes')).out, /would change nothing/)
  t.match((await cli('projects export shop')).out, /confirm_writes: true/)
  const unrouted = WITH_DB.replace('traefik.enable=true', '')
  t.match(await deploy('-d', unrouted), { code: 1, err: /would cover nothing/ })
  t.match(await deploy('--dry-run --no-standby', unrouted), { code: 0 })
  await deploy('-d', CHANGED)
  t.match(record(), { rollout: { to: 2 }, standby: { writes: 'confirming' } })
})

t.test('the key is binding', async (t) => {
  const { deploy, record } = await site(t)
  const [on, off] = ['standby: true, confirm_writes: true', 'standby: true'].map((each) =>
    withKey(WITH_DB, each),
  )
  t.match(flat((await deploy('-d --confirm-writes', off)).err), /add `confirm_writes: true`/)
  t.match((await deploy('-d --no-confirm-writes', on)).err, /contradicts the file/)
  t.match(flat((await deploy('-d', withKey(WITH_DB, 'confirm_writes: true'))).err), /add `standby: true`/)
  await deploy('-d', on)
  t.equal(record().standby?.writes, 'alone')
  t.match(await deploy('-d', off), { code: 64, out: /no\s+longer\s+confirmed/, err: /--yes/ })
  t.equal(record().standby?.writes, 'alone', 'a deleted line asks first')
  t.match(await deploy('-d --yes', off), { code: 0, out: /confirm_writes/ })
  t.equal(record().standby?.writes, undefined)
})

t.test('a published port that leads around the confirmation asks first, once', async (t) => {
  const { deploy, protect, settle } = await site(t)
  const publishing = (port: string): string => WITH_DB.replace('nginx', `nginx\n    ports: ["${port}"]`)
  await protect()
  const asks = { code: 64, out: /published\s+port\s+of\s+"web"\s+are\s+not\s+confirmed/, err: /--yes/ }
  t.match(await deploy('-d --confirm-writes', publishing('8080:80')), asks)
  t.match(await deploy('-d --confirm-writes', publishing('127.0.0.1:8080:80')), { code: 0 })
  await settle()
  t.match(await deploy('-d', publishing('8080:80')), asks, 'also if the port comes later')
  t.match(await deploy('-d --yes', publishing('8080:80')), { code: 0 })
  await settle()
  t.match(await deploy('-d', publishing('8081:80')), { code: 0 })
})

t.test('an empty or false promise is refused', async (t) => {
  const { deploy, record } = await site(t)
  const refusal = async (flags: string, compose = WITH_DB) =>
    flat((await deploy(`-d --confirm-writes${flags}`, compose)).err)
  t.match(await refusal(''), /there is no standby/)
  t.match(await refusal(' --standby', withLabels(`${GATE_LABEL}=other`)), /is set for you/)
  t.match(
    await refusal(' --standby', withLabels('traefik.http.services.s.loadbalancer.server.scheme=https')),
    /would cover nothing.*"https"/,
  )
  t.match(await refusal(' --standby --on db=n1'), /in one group.*would cover nothing/)
  const bothRouted = WITH_DB.replace('postgres', 'postgres\n    labels: [traefik.enable=true]')
  t.match(
    await refusal(' --standby --on db=n1', bothRouted.replace('nginx', 'nginx\n    depends_on: [db]')),
    /routed service "web" writes to the group/,
  )
  t.match(
    await refusal(' --standby-on web=n2 --on db=n1', WITH_DB.replace('nginx', 'nginx\n    volumes: [/up]')),
    /may write to the volume "db" in the group/,
  )
  t.equal(record(), undefined)
})

t.test('the plan names what is covered, what is not, and the cost', async (t) => {
  const { deploy, plan, world } = await site(t)
  const compose = `${withLabels(
    'traefik.http.routers.a.rule=Host(`a.example.com`) && PathPrefix(`/api`)',
    'traefik.http.routers.hook.rule=Host(`a.example.com`) && Path(`/$TOKEN`)',
    'traefik.http.services.a.loadbalancer.server.port=80',
    'traefik.tcp.routers.b.rule=HostSNI(`b.example.com`)',
    'traefik.tcp.routers.b.tls.passthrough=true',
    'traefik.tcp.services.b.loadbalancer.server.port=443',
  ).replace(
    'nginx',
    'nginx\n    ports: ["2222:22", "8080:80"]\n    volumes: [/nas:/nas]',
  )}x-constellation: { shared: [/nas] }`
  t.same((await plan(compose, CONFIRMED, { '.env': 'TOKEN=hunter22' })).survival?.coverage, {
    covered: ['a.example.com/api (web)', 'the router "hook" (web)'],
    uncovered: [
      'b.example.com (web), since it is a TCP route',
      'direct connections to the published ports 2222/tcp, 8080/tcp (web)',
      'a Traefik with stale routes that connects directly to web, which a published HTTP port allows',
      'the path "/nas", which is shared',
    ],
  })
  const planned = async () =>
    flat((await deploy('--dry-run --verbose --standby --confirm-writes --domain shop.example.com=db:80')).out)
  const ofThree = await planned()
  t.match(
    ofThree,
    /automatic takeover loses no covered write.*shop.example.com \(db\).*WebSockets.*memory.*\d+ ms longer.* MB of disk writes/,
  )
  t.notMatch(ofThree, /voter/)
  Object.assign(world, { survivesVoterLoss: false, neededVoters: ['n2'] })
  t.match(await planned(), /warning: losing the voter, now n2, stops writes/)
})

t.test('a change is done only while writes are confirmed, or says that they are not', async (t) => {
  const { enter, detail } = await confirming(t)
  const done = () => ({ result: 'done', text: 'runs' }) as const
  const judged = async (state: WritesState) => {
    await enter(state)
    const project = await detail()
    const lines = endLines({ ...done(), project, lastLines: [] }, project, 0)
    return [
      thenStandby(done, project, true)(project)?.result,
      thenConfirming(done)(project)?.isDoubtful,
      lines[1]?.split(':')[0],
    ]
  }
  t.same(await judged('confirming'), ['done', undefined, undefined])
  t.same(await judged('catching-up'), [undefined, true, '  Writes are not confirmed now'])
  t.same(await judged('alone'), ['open', true, '  Writes are not confirmed now'])
})

t.test('unconfirmed writes are one finding', async (t) => {
  const { enter, record, context, lose } = await confirming(t)
  const found = () => examineProject(record(), context.clusterOf())
  t.same(found(), [])
  await enter('alone')
  t.match(found(), [{ code: 'project-writes-unconfirmed' }])
  lose('n2')
  t.match(found(), [{ code: 'project-standby-missing', seen: /writes are not confirmed now/ }])
})

t.test('blocked writes are visible without a quorum', async (t) => {
  const { cli, world, consensus, context, detail } = await confirming(t)
  const sources = []
  setUpWriteFindings(
    { node: 'n1', findings: { add: (each) => sources.push(each) } },
    context,
    () => new Map([['shop', world.pools.n1?.writes ?? 'confirming']]),
  )
  t.match((await cli('projects shop')).out, /Writes: +confirming: .*\n +covered: .*the default route \(web\)/)
  t.same(await sources[0].find(), [])
  consensus.loseLeader()
  t.match((await detail()).standby.writes.text, /n1 may have changed it/)
  world.pools = { n1: poolWith([], { writes: 'stalled' }) }
  t.match((await detail()).standby.writes, { state: 'stalled', text: /blocked/ })
  t.match(await sources[0].find(), [{ code: 'project-writes-blocked', project: 'shop' }])
})

t.test('the question of a takeover tells the state', async (t) => {
  const { enter, cli, lose, world } = await confirming(t)
  lose('n1')
  t.match((await cli('projects takeover shop')).err, /were being confirmed, as far as this node knows/)
  for (const state of ['alone', 'catching-up'] as const) {
    await enter(state)
    t.match((await cli('projects takeover shop')).err, /may lack writes that n1 has answered/)
  }
  world.pools = { n1: poolWith([], { writes: 'stalled' }) }
  t.match((await cli('projects takeover shop')).err, /n1 answers no writes now/)
})

t.test('what-if tells what is kept, and when writes stop', async (t) => {
  const { enter, context, change, record, report } = await confirming(t)
  // A forecast has doubts about a project that is not at rest.
  await change(recordEpoch(record(), context.clusterOf()))
  await report('n1', { prepared: [1], data: record().versions[0].shape.data, places: PLACES })
  const without = async (node: string, hasQuorum = true) => {
    const forecast = await projectForecast(
      { views: {}, readiness: { complete: true } },
      context,
      AbortSignal.timeout(60_000),
    )
    return (await forecast({ lost: new Set([node]), hasQuorum }, []))[0]
  }
  t.match((await without('n1')).notes, [/no confirmed write/, /^covered: /, /^not covered: /, /^cost: /])
  t.match(await without('n2'), { outcome: 'reduced', text: /no longer confirmed/ })
  t.match(await without('n2', false), { outcome: 'down', text: /reads on n1, but no writes/ })
  await enter('alone')
  t.match((await without('n1')).notes, [/of writes$/, /not confirmed now/])
  t.match(await without('n2', false), { outcome: 'reduced' })
})

t.test('a backup brings the option back, but not to a copy without routes', async (t) => {
  const { run, record, context } = await site(t)
  await run(requestOf(WITH_DB, CONFIRMED))
  const {
    placement,
    versions: [version],
  } = record()
  const saved = {
    node: 'n1',
    placement,
    items: [{ key: 'volume:db' }],
    standby: { takeover: 'auto' },
    confirmsWrites: true,
  }
  const restored = (shape: object) =>
    beginBackupRestore(
      null,
      {
        id: 'r',
        name: 'other',
        backup: {},
        saved,
        content: { ...version, shape },
        avoids: [],
        poolHosts: ['n1', 'n2'],
      },
      context.clusterOf(),
    ).standby
  t.equal(restored(version.shape).writes, 'alone')
  t.equal(restored({ ...version.shape, isolation: 'copy' }).writes, undefined)
})

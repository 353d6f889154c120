import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { hostsOfProjects } from '../../../../agent/features/projects/drill/view.ts'
import { drainForShutdown, endShutdownDrain } from '../../../../agent/features/reboot/shutdown/drain.ts'
import { HandOver } from '../../../../agent/features/reboot/shutdown/hand-over.ts'
import { cordonCommand, uncordonCommand } from '../../../../consensus/client.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { StandbyModel } from '../../../providers/projects/schedule/standby/model.ts'
import { runInProcess } from '../../cli/run.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'

const SELF = { id: '1', name: 'n1', status: 'alive', meta: {} }
const NEVER = new Promise<void>(() => {})

/** Plays the hand-over of n1. `changes` sets facts by the second. Returns what has happened, each with its second. */
async function play(
  changes: Record<number, object>,
): Promise<{ steps: string; lines: string[]; tookMs: number }> {
  const clock = new FakeTimers()
  const world = {
    leader: '2',
    cordoned: [],
    others: [{}],
    status: 'alive',
    moving: [],
    held: [],
    host: 'n1',
    work: undefined,
    entrances: null,
    ...changes[0],
  }
  const [steps, lines]: string[][] = [[], []]
  const note = (step: string) => void steps.push(`${step}@${Math.floor(clock.now() / 1000)}`)
  for (const [second, facts] of Object.entries(changes))
    clock.after(Number(second) * 1000, () => Object.assign(world, facts))
  const projects = {
    toMove: () => world.moving,
    toDisarm: () => [],
    stop: async () => note('stop') ?? world.work,
    sendLastWrites: async () => note('send') ?? world.work,
  }
  const running = new HandOver({
    node: 'n1',
    isHostStaying: world.isHostStaying === true,
    clock,
    client: {
      status: () => ({ id: '1', ...world }),
      propose: async () => note('drain') ?? world.cordoned.push('1'),
      read: async () => {},
    },
    membership: {
      local: () => SELF,
      members: () => [
        SELF,
        ...world.others.map((meta) => ({ id: '2', name: 'n2', status: world.status, meta })),
      ],
    },
    meta: { set: ({ shutdown }) => note(shutdown) },
    views: {
      projectsAtShutdown: async () => projects,
      entrances: { hosts: () => world.entrances, askWriter: async () => world },
    },
    conditions: {
      heldForCluster: () => world.held,
      exemptServices: () => [],
      servingHosts: () => [{ name: 'shop', hosts: [world.host] }],
    },
    onLeftDns: () => note('left-dns'),
    tell: (line) => void lines.push(line),
    signal: new AbortController().signal,
  }).run()
  while (await Promise.race([running, turn(true)])) clock.advance(100)
  note('off')
  return { steps: steps.join(' '), lines, tookMs: clock.now() }
}

t.test('a host waits for its projects and its leases, and says what has moved', async (t) => {
  const { steps, lines } = await play({
    0: { moving: ['shop'], held: ['lease'] },
    9: { moving: [], host: 'n2' },
    11: { held: [] },
  })
  t.equal(steps, 'busy@0 drain@2 stop@11 send@11 done@11 off@11')
  t.ok(lines.includes('moved: "shop" now runs on n2'))
})

t.test('the wait for leases counts from the end of a slow move', async (t) => {
  const { steps } = await play({ 0: { moving: ['shop'], held: ['lease'] }, 60.5: { moving: [] } })
  t.match(steps, 'drain@2 stop@90 ')
})

t.test('a successor that is suspected for a moment does not end the wait', async (t) => {
  const { steps } = await play({
    0: { status: 'suspect' },
    4: { status: 'alive', moving: ['shop'] },
    9: { moving: [] },
  })
  t.match(steps, 'drain@2 stop@9 ')
  t.match((await play({ 0: { status: 'suspect' } })).steps, 'drain@2 stop@30 ')
})

t.test('a project counts as running while it is being disarmed', async (t) => {
  const model = new StandbyModel().deploy('good', { isWanted: true }).pass(20)
  Object.assign(model.host('n2'), { shutdown: 'busy', isCordoned: true })
  const [{ hosts, runningOn }] = hostsOfProjects(model.pass(1).cluster)
  t.same([hosts, runningOn], [[], ['n1']])
})

t.test('an entrance stays for resolvers after its data are safe, unless all hosts go', async (t) => {
  const cached = (cachedForSeconds: number) => ({
    entrances: [{ node: 'n1', why: 'drained', cachedForSeconds }],
  })
  t.match((await play({ 0: cached(9), 17: cached(0) })).steps, 'send@2 done@2 left-dns@17 off@17')
  t.match((await play({ 0: cached(3600) })).steps, 'done@2 off@90')
  const entrances = [...cached(3600).entrances, { node: 'n2', why: null }]
  t.match((await play({ 0: { entrances } })).steps, 'left-dns@90 off@90')
  t.match((await play({ 0: { entrances, moving: ['shop'] } })).steps, 'left-dns@120 off@120')
  t.match((await play({ 0: { ...cached(9), others: [{ shutdown: 'done' }] } })).steps, 'done@2 off@5')
})

t.test('an agent that stops alone hands over too, and leaves the proxy to go on', async (t) => {
  const entrances = [{ node: 'n1', why: 'drained', cachedForSeconds: 3600 }]
  const { steps } = await play({ 0: { isHostStaying: true, moving: ['shop'], entrances }, 9: { moving: [] } })
  t.equal(steps, 'busy@0 drain@2 stop@9 send@9 done@9 off@9')
})

t.test('a single host waits for nothing', async (t) => {
  t.equal((await play({ 0: { others: [] } })).steps, 'busy@0 stop@0 send@0 done@0 off@0')
})

t.test('hosts that shut down together drain nothing, and wait for each other', async (t) => {
  const { steps } = await play({
    1: { others: [{ shutdown: 'busy' }] },
    20: { others: [{ shutdown: 'done' }] },
  })
  t.equal(steps, 'busy@0 stop@2 send@2 done@2 off@20')
})

t.test(
  'without a quorum the projects stop and send their writes, but an election is waited for',
  async (t) => {
    t.equal((await play({ 0: { leader: null } })).steps, 'busy@0 stop@3 send@3 done@3 off@5')
    const { steps } = await play({
      0: { moving: ['shop'] },
      4: { leader: null },
      6: { leader: '2' },
      10.5: { leader: null },
    })
    t.equal(steps, 'busy@0 drain@2 stop@13 send@13 done@13 off@13')
  },
)

t.test('if everything hangs, each step is still tried before systemd gives up', async (t) => {
  const { steps, lines, tookMs } = await play({
    0: { moving: ['shop'], work: NEVER, others: [{}, { shutdown: 'busy' }] },
  })
  t.equal(steps, 'busy@0 drain@2 stop@120 send@240 done@280 off@280')
  t.equal(lines.filter((line) => line.startsWith('warning: ')).length, 4)
  const unit = readFileSync(
    new URL('../../../../systemd/constellation-shutdown.service', import.meta.url),
    'utf8',
  )
  t.ok(tookMs < 60_000 * Number(/^TimeoutStopSec=(\d+)min$/m.exec(unit)?.[1]))
})

t.test("the drain of a shutdown ends at the next start, and an operator's cordon does not", async (t) => {
  const drain = (client) => drainForShutdown(client, SELF, [], {})
  const cordon = (client) => client.propose(cordonCommand(SELF.id, SELF.name, false))
  const boot = (client) => endShutdownDrain(client, SELF.id, {})
  const cordonAfter = async (...acts): Promise<string> => {
    const client = new FakeConsensus()
    for (const act of acts) await act(client)
    return Buffer.from(
      (await client.read('stale')).view.kvGet(uncordonCommand(SELF.id).key)?.value ?? [],
    ).toString()
  }
  t.equal(await cordonAfter(drain), '{"name":"n1","drain":true}')
  t.equal(await cordonAfter(drain, boot), '')
  t.equal(await cordonAfter(cordon, drain, boot), '{"name":"n1"}')
  t.equal(await cordonAfter(drain, cordon, boot), '{"name":"n1"}')
})

t.test(
  'the command follows the hand-over to its end, through a broken connection and a busy agent',
  async (t) => {
    const answers = [
      (reply) => reply.end(JSON.stringify({ isUnderWay: true, lines: ['one'] })),
      (reply) => reply.destroy(),
      (reply) => reply.writeHead(503).end(),
      (reply) => reply.end(JSON.stringify({ isUnderWay: false, lines: ['one', 'two'] })),
    ]
    const agent = createServer((_request, reply) => answers.shift()(reply))
    await once(agent.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => void agent.close())
    t.has(await runInProcess(['__hand-over', '--http-addr', `127.0.0.1:${agent.address().port}`]), {
      code: 0,
      err: 'one\ntwo\n',
    })
  },
)

t.test('the last line names what is still waited for after an election', async (t) => {
  const { lines } = await play({
    0: { moving: ['shop'] },
    4: { leader: null },
    5: { leader: '2' },
    9: { moving: [] },
  })
  t.same(lines.slice(1, -1), ['waiting: shop', 'waiting: there is no leader', 'waiting: shop'])
})

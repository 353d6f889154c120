// @long: run by `npm run test:long`

import t, { type Test } from 'tap'
import { reportAtEnd, safety } from '../safety.ts'
import { until } from '../until.ts'
import { ms } from './cluster.ts'
import { faultNamed } from './patroni/faults.ts'
import type { Member } from './patroni/member.ts'
import { findPrograms } from './patroni/programs.ts'
import { judgeEnd, runFault } from './patroni/round.ts'
import { Scene } from './patroni/scene.ts'
import { SCOPE, type Timing } from './patroni/settings.ts'
import { doublePrimaries } from './patroni/verdict.ts'
import { documentedRules, Operator } from './tokens/operator.ts'

/** The shortest ttl that Patroni takes with the other two. A failover may take loopWait longer than that. */
const TIMING: Timing = { ttl: 14, loopWait: 4, retryTimeout: 5 }
/** Half of that ttl is below the shortest that sessions may have by default. */
const ENV = { CONSTELLATION_SESSIONS_TTL_MIN: '1s', CONSTELLATION_AUDIT_TO: 'file' }
const FAULTS = ['switchover', 'kill-primary', 'pause-agent-of-primary', 'restart-agents']

const programs = findPrograms()
const skip = typeof programs === 'string' ? programs : false

// Failovers take as long as the ttl; the file takes more than a minute.
t.setTimeout(360_000)

interface ServiceRow {
  readonly Service: { readonly ID: string; readonly Tags: readonly string[] }
}

/** Waits until every agent names every member as healthy, in its role. */
async function rolesAreServed(t: Test, scene: Scene): Promise<void> {
  const primary = await scene.settled()
  const wanted = scene.members.map((member) => `${id(member)} ${member === primary ? 'master' : 'replica'}`)
  for (const agent of scene.agents) {
    const read = async () => {
      const rows = await agent.json<readonly ServiceRow[]>(`/v1/health/service/${SCOPE}?passing`)
      return rows.map(({ Service }) => `${Service.ID} ${Service.Tags[0]}`).toSorted()
    }
    await until(async () => String(await read()) === String(wanted), {
      within: 20_000,
      why: () => [`${agent.name}: ${wanted}`, read()],
    })
    t.pass(`${agent.name}: ${wanted}`)
  }
}

/** Switches access control off and on for a whole loop of every member. Each question makes a member read from its agent. */
async function switchesUnnoticed(t: Test, scene: Scene, operator: Operator): Promise<void> {
  const primary = await scene.settled()
  const failed = await operator.recorded('failed', 'unknown')
  const lengths = scene.members.map((member) => member.logText().length)
  const said = () => scene.members.map((member, i) => member.logText().slice(lengths[i]))
  await until(async () => {
    for (const action of ['disable', 'enable'] as const)
      await Promise.all([operator.turn(action), scene.states()])
    return said().every((text) => text.includes('no action.'))
  })
  t.notMatch(said().join(''), /Traceback|Retry got exception/)
  t.same(await operator.recorded('failed', 'unknown'), failed)
  t.equal(await scene.settled(), primary)
}

/** Id of the service that Patroni registers for a member. */
function id(member: Member): string {
  return `${SCOPE}/${member.name}`
}

void t.test('Patroni keeps one primary and every acknowledged row', { skip, timeout: 350_000 }, async (t) => {
  if (typeof programs === 'string') return
  const started = performance.now()
  const scene = await Scene.make({ programs, timing: TIMING, env: ENV })
  t.teardown(async () => {
    if (!t.passing()) process.stderr.write(scene.lastWords())
    await scene.close()
  })
  const operator = new Operator(scene.agents)
  await scene.start(async () => {
    for (const member of scene.members)
      member.token = await operator.token(documentedRules('Patroni', scene.agentOf(member).name))
    await operator.turn('enable')
  })
  t.comment(`Patroni ${programs.patroni}, ${programs.postgres}: up after ${ms(performance.now() - started)}`)
  reportAtEnd(t, 'there is one primary', () => doublePrimaries(scene.probe.lines))
  await rolesAreServed(t, scene)

  await switchesUnnoticed(t, scene, operator)

  for (const name of FAULTS) {
    const { wrong, lost, takenOverMs, gapMs, rows, primary } = await runFault(scene, faultNamed(name))
    t.equal(lost, 0, safety('no acknowledged row is lost'))
    t.strictSame(wrong, [], name)
    t.ok(rows > 0, `${rows} rows`)
    const how = takenOverMs === null ? 'stays' : `to ${primary.after} within ${ms(takenOverMs)}`
    t.comment(`${name}: ${primary.before} ${how}, longest time without a row ${ms(gapMs)}, ${rows} rows`)
  }
  t.strictSame(
    await judgeEnd(scene),
    [],
    safety('every member has every row, and every timeline had one primary'),
  )

  await rolesAreServed(t, scene)
  const leaving = await scene.standby()
  t.equal(await leaving.stop(), 0, 'a replica stops in order')
  for (const agent of scene.agents) {
    // Not only unhealthy, which it would be in any case: Patroni has deregistered it.
    const read = async () => {
      const rows = await agent.json<readonly { readonly ServiceID: string }[]>(`/v1/catalog/service/${SCOPE}`)
      return rows.map(({ ServiceID }) => ServiceID)
    }
    await until(async () => !(await read()).includes(id(leaving)), {
      why: () => [`${agent.name} has no ${id(leaving)}`, read()],
    })
    t.equal((await read()).length, 2, `${agent.name} has the other two`)
  }
  t.same(await operator.recorded('denied', 'limited'), [], 'the policy of the docs was enough')
  t.comment(`took ${ms(performance.now() - started)}`)
})

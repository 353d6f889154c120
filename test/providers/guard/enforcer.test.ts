import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Enforcer } from '../../../providers/guard/enforcer.ts'
import {
  DEADLINES_FILE,
  HEARTBEAT_ENDING,
  LEASE_LABEL,
  readHeartbeat,
  writeRecord,
} from '../../../providers/guard/files.ts'
import type { RunningContainer } from '../../../providers/guard/overdue.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'

const SHOP: RunningContainer = { id: 'shop', name: 'shop', labels: { [LEASE_LABEL]: 'project/shop' } }
const never = new Promise<never>(() => {})

/** A guard whose engine never ends a container. The deadline of the shop is at 10 s, and its kill at 12 s. */
async function guard(t: Test) {
  const folder = t.testdir()
  const [file, heartbeat] = [join(folder, DEADLINES_FILE), join(folder, `g${HEARTBEAT_ENDING}`)]
  const deadline = { bootId: 'b', stopAtMs: 10_000, killAtMs: 12_000, containers: [], ids: ['shop'] }
  await writeRecord(file, { serial: 1, leases: { 'project/shop': deadline } }, { mode: 0o644 })
  await writeRecord(heartbeat, null, { mode: 0o666 })
  const calls: string[] = []
  const call = (text: string) => {
    calls.push(text)
    return never
  }
  const engine = {
    running: async (): Promise<RunningContainer[]> => [SHOP],
    stop: (id: string, seconds: number) => call(`stop ${id} ${seconds}`),
    kill: (id: string) => call(`kill ${id}`),
    remove: (name: string) => call(`remove ${name}`),
  }
  const killed: string[] = []
  let uptimeMs = 0
  const now = () => ({ bootId: 'b', uptimeMs })
  const enforcer = new Enforcer(
    { name: 'g', folder, withRunOnce: false },
    { engine, killGroups: (ids) => killed.push(...ids), now, say: () => {} },
  )
  /** Answers what the engine is asked at this time. */
  const at = async (ms: number): Promise<string[]> => {
    uptimeMs = ms
    await enforcer.tick()
    await enforcer.tick()
    return calls.splice(0)
  }
  const says = (ms: number, problem: string | null) =>
    until(
      async () => {
        await at(ms)
        const beat = await readHeartbeat(heartbeat)
        return beat?.uptimeMs === ms && beat.problem === problem
      },
      { why: `its heartbeat says ${problem}` },
    )
  return { file, engine, at, says, killed }
}

t.test('it signals once and kills in time, even if the engine answers nothing', async (t) => {
  const { engine, at, killed } = await guard(t)
  t.same(await at(9999), [])
  engine.running = () => never
  t.same(await at(10_000), ['stop shop 2'])
  t.same(await at(11_999), [])
  t.same(await at(12_000), ['kill shop'])
  t.same(killed, [])
  await at(12_500)
  t.same(killed, ['shop', 'shop'], 'then it kills through the control group, at each look')
})

t.test('it sits out a file that is missing for a moment, and then kills', async (t) => {
  const { file, at, says } = await guard(t)
  await at(1000)
  rmSync(file)
  t.same(await at(2999), [])
  t.same(await at(3000), ['kill shop'])
  await says(3250, 'it cannot read the deadlines')
})

t.test('its heartbeat tells when it cannot use the engine', async (t) => {
  const { engine, says } = await guard(t)
  await says(1000, null)
  engine.running = () => Promise.reject(new Error('denied'))
  await says(2000, 'it cannot list the containers: denied')
  t.pass()
})

t.test('an hour after its agent has gone it removes itself, once nothing is left to end', async (t) => {
  const { engine, at } = await guard(t)
  await at(0)
  t.same(await at(3_600_000), ['kill shop'])
  engine.running = async () => []
  t.same(await at(3_601_000), ['remove g'])
})

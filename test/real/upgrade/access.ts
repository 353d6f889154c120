import type { Test } from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { Operator } from '../tokens/operator.ts'

const APP_RULES = ['key_prefix "app/" { policy = "write" }']

/** Checks that every node obeys the rules, with a token from before the upgrade and one that `leader` makes and deletes now. */
export type AccessCheck = (t: Test, leader: AgentProcess) => Promise<void>

/** Switches access control on. Callers without a token may use the keys that begin with `openPrefix`. */
export async function enableAccess(
  agents: readonly AgentProcess[],
  openPrefix: string,
): Promise<AccessCheck> {
  const operator = new Operator(agents)
  await operator.run('access policy create open --rules -', `key_prefix "${openPrefix}" { policy = "write" }`)
  const app = await operator.token(APP_RULES)
  const { secret } = JSON.parse(await operator.run('access enable --anonymous open --json'))
  for (const agent of agents) agent.secret = secret

  const write = (key: string, token: string): Promise<number[]> => {
    const request = { method: 'PUT', headers: { 'x-consul-token': token } } as const
    return Promise.all(agents.map(async (agent) => (await agent.ask(`/v1/kv/${key}`, request)).status))
  }
  const allAnswer = (status: number, token: string) =>
    until(async () => (await write('app/a', token)).every((each) => each === status), {
      why: () => [`all answer ${status}`, write('app/a', token)],
    })
  return async (t, leader) => {
    await allAnswer(200, app)
    const { Policies } = await leader.json('/v1/acl/token/self', { headers: { 'x-consul-token': app } })
    const brief = await leader.json('/v1/acl/token', { method: 'PUT', body: JSON.stringify({ Policies }) })
    await allAnswer(200, brief.SecretID)
    await leader.json(`/v1/acl/token/${brief.AccessorID}`, { method: 'DELETE' })
    // A node of 0.1.0 takes a token until it has applied its deletion.
    await allAnswer(403, brief.SecretID)
    const statuses = [...(await write('app/a', '')), ...(await write('other', app))]
    t.notOk(statuses.includes(200), safety('no node allows what the rules deny'), { statuses })
  }
}

import { Resolver } from 'node:dns/promises'
import type { ServiceRoles } from '../../../agent/features/roles/report.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'

/** The default of `providers.reach.port`. */
const ANY_PORT = 8513

/** Gives the agent a range of its own for `any`, since all agents of all tests share the loopback interface. */
export function ownRange(index: number): Record<string, string> {
  const block = (process.pid % 64) * 4 + index
  return { CONSTELLATION_PROVIDERS_REACH_RANGE: `127.${64 + (block >> 2)}.${(block & 3) * 64}.0/18` }
}

/** Registers a database on loopback under the id `SERVICE-PORT`. */
export async function register(
  agent: AgentProcess,
  Name: string,
  Port: number,
  Tags: readonly string[],
): Promise<void> {
  const body = JSON.stringify({ ID: `${Name}-${Port}`, Name, Address: '127.0.0.1', Port, Tags })
  const { status, text } = await agent.ask('/v1/agent/service/register', {
    method: 'PUT',
    body,
    timeoutMs: 30_000,
  })
  if (status !== 200) throw new Error(`the registration was answered ${status}: ${text}`)
}

/** What `constellation roles SERVICE --json` prints. */
export async function rolesOf(agent: AgentProcess, service: string): Promise<ServiceRoles> {
  const [roles] = await agent.json<ServiceRoles[]>(`/api/v1/roles?service=${service}`, { timeoutMs: 30_000 })
  if (roles === undefined) throw new Error(`${service} has no roles`)
  return roles
}

/** The ports of the copies with this tag, sorted, as Consul's clients see them. */
export async function tagged(agent: AgentProcess, service: string, tag: string): Promise<readonly number[]> {
  const rows = await agent.json<{ Service: { Port: number } }[]>(
    `/v1/health/service/${service}?tag=${tag}&passing`,
  )
  return rows.map(({ Service }) => Service.Port).sort((a, b) => a - b)
}

/** Waits until one copy is primary and this many are replicas, and answers the port of the primary. */
export function settled(agent: AgentProcess, service: string, replicas: number): Promise<number> {
  return until(
    async () => {
      const [primaries, others] = await Promise.all(
        ['primary', 'replica'].map((tag) => tagged(agent, service, tag)),
      )
      return primaries?.length === 1 && others?.length === replicas && primaries[0]
    },
    {
      within: 90_000,
      why: () => [`one primary and ${replicas} replicas`, rolesOf(agent, service).catch(String)],
    },
  )
}

/** The texts of the findings with this code. */
export async function found(agent: AgentProcess, code: string): Promise<readonly string[]> {
  const { findings } = await agent.json<{ findings: { code: string; seen: string }[] }>('/api/v1/findings', {
    timeoutMs: 30_000,
  })
  return findings.filter((each) => each.code === code).map(({ seen }) => seen)
}

/** The address of `primary.SERVICE.any.constellation`, from the DNS of this agent. */
export async function primaryAddress(
  agent: AgentProcess,
  service: string,
): Promise<{ host: string; port: number }> {
  const resolver = new Resolver()
  resolver.setServers([`${agent.host}:${agent.ports.dns}`])
  const host = await until(async () => (await resolver.resolve4(`primary.${service}.any.constellation`))[0])
  return { host, port: ANY_PORT }
}

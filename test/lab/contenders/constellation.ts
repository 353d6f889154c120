import { connect } from 'node:net'
import { httpRequest } from '../../../runtime/http-request.ts'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import type { Contender, Found } from '../contender.ts'
import type { Lab } from '../lab.ts'
import { QUICK_START, type Step, stepsOf, typeSteps } from '../quick-start.ts'

/** Root needs no token here, also with access control. */
const SOCKET = '/run/constellation/agent.sock'
const PUT = `curl -sS --fail-with-body --max-time 10 --unix-socket ${SOCKET} -X PUT`

interface Node {
  readonly name: string
  readonly status: string
  readonly role: string
}
interface Status {
  readonly leader: string
  readonly term: number
  readonly traefik: { readonly etag: string }
}

/** Constellation, set up by the quick start of the docs, with access control off or on. `edit` changes a step. */
export function constellation(access: 'off' | 'on', edit = (step: Step) => step): Contender {
  return {
    name: access === 'on' ? 'access' : 'constellation',
    summary: `the quick start of docs/guides/website.md, with access control ${access}`,
    access,
    unit: 'constellation',
    install: (lab) => install(lab, access, stepsOf(QUICK_START).map(edit)),
    trouble,
    leader: async (lab) => lab.host((await api<Status>(await lab.holder(), 'status')).leader),
    makeLeader: async (host) => void (await host.must(`constellation raft transfer ${host.name}`)),
    isGone: async (witness, host) =>
      (await api<Node[]>(witness, 'nodes')).some(
        ({ name, status }) => name === host.name && status === 'failed',
      ),
    routesVersion: async (host) => (await api<Status>(host, 'status')).traefik.etag,
    register: (name, port) => {
      const tags = ['traefik.enable=true', `traefik.http.routers.${name}.rule=Host(\`${name}.example.com\`)`]
      const service = JSON.stringify({ Name: name, Port: port, Tags: tags })
      return `${PUT} localhost/v1/agent/service/register -d '${service}'`
    },
    deregister: (lab, host, name) =>
      removeService(lab, host, name, `${PUT} localhost/v1/agent/service/deregister/${name}`),
    counters,
    findings,
    api,
  }
}

/** Removes the service of `NAME.example.com` with `command`, and its routers too. They would otherwise be a finding for `providers.traefik.grace`. */
export async function removeService(
  lab: Pick<Lab, 'whole'>,
  host: Host,
  name: string,
  command: string,
): Promise<void> {
  await host.must(`constellation settings set providers.traefik.grace 0s; ${command}`)
  await until(async () => !(await ask(host, '/api/v1/traefik')).includes(`${name}.example.com`))
  await lab.whole()
  await host.must('constellation settings unset providers.traefik.grace')
}

/** Asks the agent of a host for `/api/v1/PATH`. This takes far less processor time from the hosts than a command. */
export async function api<T>(host: Host, path: string): Promise<T> {
  return JSON.parse(await ask(host, `/api/v1/${path}`))
}

/** The same for any path, as text. */
export async function ask(host: Host, path: string): Promise<string> {
  const connection = { createConnection: () => connect(`/proc/${host.pid}/root${SOCKET}`) }
  const { status, text } = await httpRequest(`http://localhost${path}`, { connection, bytesMax: 1 << 20 })
  if (status !== 200) throw new Error(`${host.name} answers ${path} with ${text}`)
  return text
}

async function install(lab: Lab, access: 'off' | 'on', all: readonly Step[]): Promise<void> {
  await typeSteps(lab.hosts, access === 'on' ? all : all.map(withoutAccess))
  for (const host of lab.hosts) {
    const { code } = await host.run('curl -sf localhost:8500/api/v1/nodes')
    if ((code === 0) !== (access === 'off'))
      throw new Error(`after the quick start, access control is not ${access} on ${host.name}`)
  }
}

function withoutAccess(step: Step): Step {
  return 'command' in step ? { ...step, command: step.command.replace(' --access', ' --no-access') } : step
}

async function findings(host: Host): Promise<readonly Found[]> {
  const { out, err } = await host.run('constellation status --json')
  if (out === '') return [{ code: 'agent-down', node: host.name, seen: err.trim() }]
  return JSON.parse(out).findings
}

async function trouble(lab: Lab): Promise<string | null> {
  for (const host of lab.hosts) {
    const nodes = await api<Node[]>(host, 'nodes')
    const voters = nodes.filter(({ status, role }) => status === 'alive' && /voter|leader/.test(role))
    if (voters.length !== 3) return `${host.name} knows ${voters.length} living voters`
  }
  const holder = await lab.holder()
  // It hands that over by itself, so that one cable does not take both.
  if ((await api<Status>(holder, 'status')).leader === holder.name)
    return 'the holder of the address leads Raft'
  const [found] = (await api<{ findings: Found[] }>(holder, 'findings')).findings
  return found === undefined ? null : `${found.seen} [${found.code}]`
}

async function counters(lab: Lab): Promise<Record<string, number>> {
  const [n1] = lab.hosts
  const metrics = (await Promise.all(lab.hosts.map((host) => ask(host, '/metrics')))).join('\n')
  const failures = [...metrics.matchAll(/^constellation_swim_failures_total\S* (\d+)$/gm)]
  if (failures.length !== 3) throw new Error('a host does not count the members that it saw fail')
  const history = await api<{ fencingToken: number }[]>(n1, 'leases/history')
  return {
    'members declared dead': failures.reduce((sum, [, count]) => sum + Number(count), 0),
    'lease moves': history.length,
    elections: (await api<Status>(n1, 'status')).term,
  }
}

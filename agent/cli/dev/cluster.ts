import { join } from 'node:path'
import { pause } from '../../../runtime/wait.ts'
import { ApiClient } from '../api-client.ts'
import { record, records } from '../client-command.ts'
import { CliError } from '../errors.ts'
import { DemoCopy } from './demo.ts'
import { DemoTraefik } from './demo-traefik.ts'
import { type DevFolder, openFolder } from './folder.ts'
import { hints } from './hints.ts'
import type { DevInvocation } from './invocation.ts'
import { NodeProcess, type SelfCommand } from './node-process.ts'
import { type NodePlan, planNodes, portsOf } from './plan.ts'
import { findBusyPort } from './ports.ts'

const POLL_MS = 200
const READY_TIMEOUT_MS = 30_000
const LEADER_TIMEOUT_MS = 5000
const STOP_TIMEOUT_MS = 12_000

/** Options of `constellation dev`. */
interface DevOptions {
  /** Null = as many as last time in this folder, or 3 in a new one. */
  readonly nodes: number | null
  /** Folder that keeps the state; null = a temporary one. */
  readonly dataDir: string | null
  readonly httpPort: number
  readonly logLevel: string
  /** Whether each node gets a copy of the demo service, behind a Traefik if the PATH has one. */
  readonly demo?: boolean
}

/** What `runDev` works with. */
interface DevCollaborators {
  readonly program: SelfCommand
  readonly invocation: DevInvocation
  readonly print: (lines: string | readonly string[]) => void
  /** Aborted to stop the cluster. */
  readonly stop: AbortSignal
  /** Aborted to stop waiting for nodes that stop slowly. */
  readonly kill: AbortSignal
}

/**
 * Runs a cluster of agents on loopback until `stop` is aborted. Answers the exit code: 0 after such a stop, 1 if the cluster
 * did not come up or no node is left.
 * @throws CliError if the cluster cannot be started at all
 */
export async function runDev(options: DevOptions, collaborators: DevCollaborators): Promise<number> {
  const { print, stop } = collaborators
  // Checked before anything is written, so that a refused start leaves no folder behind.
  if (options.nodes !== null) planNodes(options.nodes, options.httpPort)
  if (options.dataDir === null)
    await requirePorts(planNodes(options.nodes ?? 3, options.httpPort), 0, collaborators)
  const folder = await openFolder(options.dataDir, options.nodes)
  const started: NodeProcess[] = []
  let traefik: DemoTraefik | null = null
  try {
    const plans = planNodes(folder.nodes, options.httpPort)
    // After a run was killed, its nodes stop by themselves, but not immediately.
    await requirePorts(plans, folder.reused ? STOP_TIMEOUT_MS : 0, collaborators)
    const kept = options.dataDir === null ? 'removed at the end' : 'kept'
    print(`starting ${plans.length} nodes; state and logs in ${folder.path} (${kept})`)
    if (stop.aborted) return 0
    for (const plan of plans) started.push(await startNode(plan, plans, folder, options, collaborators))
    if (!(await waitReady(started, print, stop))) return stop.aborted ? 0 : 1
    if (options.demo) traefik = await DemoTraefik.start(started, folder.path)
    const url = traefik !== null && (await traefik.serves(stop)) ? traefik.url : null
    if (stop.aborted) return 0
    if (traefik !== null && url === null) print(`Traefik does not serve the demo; see ${traefik.logFile}`)
    const roles = await askRoles(started, stop)
    print(
      hints(
        { nodes: started, roles, demo: options.demo ? { url } : null, socket: folder.socketOf('n1') },
        collaborators.invocation,
      ),
    )
    return await watch(started, print, stop)
  } finally {
    await traefik?.stop()
    await stopAll(started, collaborators)
    folder.close()
  }
}

async function startNode(
  plan: NodePlan,
  plans: readonly NodePlan[],
  folder: DevFolder,
  options: DevOptions,
  collaborators: DevCollaborators,
): Promise<NodeProcess> {
  const others = plans.filter((other) => other !== plan)
  const isFirst = plans.indexOf(plan) < folder.firstNodes
  // The node of a cluster founded by one node has nobody to join, and with `join` it would never found one.
  const alone = isFirst && folder.firstNodes === 1
  const args = [
    ...['--node', plan.name],
    ...['--data-dir', join(folder.path, plan.name)],
    ...['--http', `127.0.0.1:${plan.httpPort}`],
    ...['--mesh', `127.0.0.1:${plan.meshPort}`],
    ...['--dns', `127.0.0.1:${plan.dnsPort}`],
    ...['--cluster-key-file', join(folder.path, 'cluster.key')],
    ...['--log-level', options.logLevel, '--log-format', 'json'],
    ...(isFirst ? ['--bootstrap-expect', String(folder.firstNodes)] : []),
    ...(alone ? [] : others.flatMap((other) => ['--join', `127.0.0.1:${other.meshPort}`])),
  ]
  const copy = options.demo ? await DemoCopy.start(plan.name, folder.path) : null
  const logFile = join(folder.path, `${plan.name}.log`)
  const socket = folder.socketOf(plan.name)
  // Otherwise `status` would ask to set Docker up on a machine that has it.
  const env = {
    CONSTELLATION_PROVIDERS_DOCKER: 'false',
    ...(socket && { CONSTELLATION_HTTP_SOCKET: socket }),
    ...copy?.env,
  }
  const node = new NodeProcess({ plan, args, env, logFile }, collaborators)
  void node.exited.then(() => copy?.stop())
  return node
}

async function requirePorts(
  plans: readonly NodePlan[],
  patienceMs: number,
  { print, stop, invocation }: DevCollaborators,
): Promise<void> {
  const deadline = performance.now() + patienceMs
  for (let attempt = 0; !stop.aborted; attempt++) {
    const busy = await findBusyPort(plans.flatMap(portsOf))
    if (busy === null) return
    if (performance.now() >= deadline) {
      throw new CliError(
        'CLI_FAILED',
        `port ${busy.port} (${busy.use}) is in use; choose another with ${invocation.httpPort}`,
      )
    }
    if (attempt === 0) print(`port ${busy.port} (${busy.use}) is in use; waiting for nodes of the last run`)
    await pause(POLL_MS, stop)
  }
}

/** Waits until every node is ready. False if a node ended, the time ran out or `stop` was aborted before that. */
async function waitReady(
  nodes: readonly NodeProcess[],
  print: DevCollaborators['print'],
  stop: AbortSignal,
): Promise<boolean> {
  const deadline = performance.now() + READY_TIMEOUT_MS
  const reasons = new Map<NodeProcess, string>()
  let shown = -1
  while (!stop.aborted) {
    const dead = nodes.find((node) => !node.running)
    if (dead !== undefined) {
      print(`${dead.plan.name} ended before it was ready (${await dead.exited}). The end of its log:`)
      print(indent(dead.lastLines()))
      return false
    }
    await Promise.all(nodes.map(async (node) => reasons.set(node, await askReady(node))))
    const waiting = nodes.filter((node) => reasons.get(node) !== '')
    const ready = nodes.length - waiting.length
    if (ready !== shown) print(`${ready} of ${nodes.length} nodes are ready`)
    shown = ready
    if (waiting.length === 0) return true
    if (performance.now() >= deadline) {
      for (const node of waiting) {
        print(
          `${node.plan.name} is not ready after ${READY_TIMEOUT_MS / 1000} s: ${reasons.get(node)}. The end of its log:`,
        )
        print(indent(node.lastLines()))
      }
      return false
    }
    await pause(POLL_MS, stop)
  }
  return false
}

/** '' if the node is ready, else the reason why not. */
async function askReady(node: NodeProcess): Promise<string> {
  try {
    await clientOf(node).expect('/readyz', { timeoutMs: 2000 })
    return ''
  } catch (error) {
    return (error as Error).message
  }
}

/** Roles by node name. Waits a little for a leader. */
async function askRoles(
  nodes: readonly NodeProcess[],
  stop: AbortSignal,
): Promise<ReadonlyMap<string, unknown>> {
  const deadline = performance.now() + LEADER_TIMEOUT_MS
  const [first] = nodes
  for (;;) {
    let roles = new Map<string, unknown>()
    try {
      if (first !== undefined) {
        const api = clientOf(first)
        const answer = records(await api.expectJson('/api/v1/nodes', { timeoutMs: 2000 }))
        roles = new Map(answer.map((node) => [String(record(node).name), record(node).role]))
      }
    } catch {
      // The table then shows dashes. A node that no longer answers is reported elsewhere.
    }
    const complete =
      [...roles.values()].includes('leader') && nodes.every((node) => roles.has(node.plan.name))
    if (complete || stop.aborted || performance.now() >= deadline) return roles
    await pause(POLL_MS, stop)
  }
}

/** Reports nodes that end, until `stop` is aborted (0) or no node is left (1). */
async function watch(
  nodes: readonly NodeProcess[],
  print: DevCollaborators['print'],
  stop: AbortSignal,
): Promise<number> {
  const stopped = new Promise<void>((resolve) => {
    if (stop.aborted) resolve()
    else stop.addEventListener('abort', () => resolve(), { once: true })
  })
  const allGone = Promise.all(
    nodes.map(async (node) => {
      const reason = await node.exited
      if (stop.aborted) return
      const left = nodes.filter((other) => other.running).length
      const rest = left === 0 ? 'no node is left' : `${left} of ${nodes.length} nodes go on`
      print(`${node.plan.name} (pid ${node.pid}) ended: ${reason}; ${rest}`)
    }),
  )
  await Promise.race([stopped, allGone])
  return stop.aborted ? 0 : 1
}

async function stopAll(nodes: readonly NodeProcess[], collaborators: DevCollaborators): Promise<void> {
  const running = nodes.filter((node) => node.running)
  if (running.length === 0) return
  collaborators.print(`stopping ${running.length} nodes`)
  for (const node of running) node.kill('SIGTERM')
  const allExited = Promise.all(running.map((node) => node.exited))
  const patience = new AbortController()
  const expired = pause(STOP_TIMEOUT_MS, AbortSignal.any([patience.signal, collaborators.kill]))
  await Promise.race([allExited, expired])
  patience.abort()
  for (const node of running.filter((each) => each.running)) {
    collaborators.print(`${node.plan.name} (pid ${node.pid}) did not stop in time and is killed`)
    node.kill('SIGKILL')
  }
  await allExited
}

function clientOf(node: NodeProcess): ApiClient {
  return new ApiClient(`127.0.0.1:${node.plan.httpPort}`, '--http-port')
}

function indent(lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? ['  (it said nothing)'] : lines.slice(-10).map((line) => `  ${line}`)
}

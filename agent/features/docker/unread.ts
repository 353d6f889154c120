import { existsSync } from 'node:fs'
import type { Catalog, NodeRecord } from '../../../discovery/catalog/types.ts'
import type { Container } from '../../../providers/docker/engine/container.ts'
import { counted, listed } from '../../../runtime/words.ts'
import type { CallerHost } from '../../contract/tables.ts'
import { type Finding, type Summary, skipped } from '../../findings/finding.ts'
import { finding } from './codes.ts'
import { USUAL_SOCKET } from './settings.ts'

/** What an agent says if nobody has decided whether it reads Docker. */
export const NOT_SET: Summary = skipped('docker', 'providers.docker is off, as by default')

const LOOK_MS = 2000
const CONTAINERS_MAX = 100

const hasContainers = new WeakMap<NodeRecord, boolean>()

/** For an agent without `providers.docker`. It leaves the socket closed, and goes by what the other hosts do. */
export function besideOthers(
  node: string,
  catalog: Pick<Catalog, 'nodes'>,
  socket = USUAL_SOCKET,
): readonly Finding[] {
  if (!existsSync(socket)) return []
  const others = catalog
    .nodes()
    .filter(({ record }) =>
      hasContainers.getOrInsertComputed(record, () =>
        record.services.values().some(({ source }) => source?.kind === 'docker'),
      ),
    )
    .map(({ record }) => record.name)
  if (others.length === 0) return []
  const seen = `${node} has Docker, but unlike ${listed(others)} it does not turn containers into services`
  return [finding('docker-off', { node, seen })]
}

/** For `status` and `doctor` on the host of such an agent. Their user may have the right to the socket that the agent lacks. */
export async function labelledContainers({ node, checks, env }: CallerHost): Promise<readonly Finding[]> {
  const socket = /^unix:\/\/(\/.*)/.exec(env.DOCKER_HOST ?? '')?.[1] ?? USUAL_SOCKET
  if (!checks.some(({ message }) => message === NOT_SET.message) || !existsSync(socket)) return []
  try {
    const names = (await labelledAt(socket)).map(({ name }) => `"${name}"`).sort()
    if (names.length === 0) return []
    const seen = `Docker on ${node} runs ${counted(names.length, 'container')} with labels that nobody reads: ${listed(names)}`
    return [finding('docker-off', { node, seen })]
  } catch {
    // Many hosts have Docker for other things, so a socket that this user cannot read shows nothing wrong.
    return []
  }
}

async function labelledAt(path: string): Promise<readonly Container[]> {
  const [{ DockerEngine }, { readLabels }] = await Promise.all([
    import('../../../providers/docker/engine/docker-engine.ts'),
    import('../../../providers/docker/labels/labels.ts'),
  ])
  const engine = new DockerEngine({ address: { kind: 'unix', path }, timeoutMs: LOOK_MS })
  const { signal } = new AbortController()
  const ids = (await engine.list(signal)).slice(0, CONTAINERS_MAX)
  const all = await Promise.all(ids.map((id) => engine.inspect(id, signal)))
  return all.flatMap((each) => (each?.state === 'running' && readLabels(each).enabled === true ? each : []))
}

import { existsSync } from 'node:fs'
import type { DockerErrorCode } from '../../../providers/docker/errors.ts'
import type { DockerProblem } from '../../../providers/docker/labels/problem.ts'
import type { DockerSource } from '../../../providers/docker/source.ts'
import { isOverloaded, OVERLOAD_REMEDY } from '../../../runtime/overload.ts'
import { counted } from '../../../runtime/words.ts'
import { optionsOf } from '../../config/feature-settings.ts'
import type { Config } from '../../config/types.ts'
import { explained, type Finding, ok } from '../../findings/finding.ts'
import type { FindingSource } from '../../findings/source.ts'
import { finding } from './codes.ts'
import { DOCKER_SETTINGS } from './settings.ts'

/** The container engine of a node. `error`: why it is not connected. */
interface Engine {
  readonly error: { readonly code: DockerErrorCode; readonly message: string } | null
  readonly containers: readonly {
    readonly name: string
    readonly service: string | null
    readonly problems: readonly DockerProblem[]
  }[]
}

/** For the refusals against which the group `docker` does not help. */
const ENGINE_REMEDIES: Partial<Record<DockerErrorCode, string>> = {
  DKR_FILTERED: 'Allow this request in the proxy of the socket.',
  DKR_FOLDER_CLOSED:
    'Let systemd pass the socket on to the agent: see "Podman and rootless engines" in the Docker reference.',
}

/** An engine that cannot be used, and mistakes in labels. Ports are judged from the catalog. */
export function dockerFindings(node: string, { error, containers }: Engine): readonly Finding[] {
  const labels = containers.flatMap(({ name, service, problems }) =>
    problems
      .filter(({ code }) => code !== 'unreachable')
      .map(({ about, message }) =>
        finding('container-label', {
          node,
          service,
          subject: `${name}:${about}`,
          ...explained(`container "${name}"`, message),
        }),
      ),
  )
  if (error === null) return labels
  const remedy = ENGINE_REMEDIES[error.code]
  return [
    finding(error.code === 'DKR_DENIED' || remedy ? 'docker-forbidden' : 'docker-missing', {
      node,
      seen: error.message,
      ...(remedy && { remedy }),
      ...(error.code === 'DKR_TIMEOUT' &&
        isOverloaded() && { remedy: `${OVERLOAD_REMEDY} If Docker still does not answer, restart it.` }),
    }),
    ...labels,
  ]
}

/** The engine and the labels of its containers. */
export function engineSource(node: string, source: DockerSource): FindingSource {
  return {
    find: () => {
      const containers = source.fates().map(({ translation: { container, service }, problems }) => ({
        name: container.name,
        service: service?.name ?? null,
        problems,
      }))
      return dockerFindings(node, { error: source.standing.error, containers })
    },
    summaries: () =>
      source.standing.connected
        ? [ok('docker', `the engine has ${counted(source.fates().length, 'container')}`)]
        : [],
    onChange: (listener) => source.onChange(listener),
  }
}

/** A socket that is not there. Whether it may be opened depends on the user, so only the agent can tell that. */
export function missingEngine(config: Config): readonly Finding[] {
  const socket = optionsOf(config, DOCKER_SETTINGS)?.socket
  if (socket?.kind !== 'unix' || existsSync(socket.path)) return []
  return [finding('docker-missing', { node: config.node.name, seen: `there is no engine at ${socket.path}` })]
}

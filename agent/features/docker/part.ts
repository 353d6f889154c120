import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import type { ConsensusClient } from '../../../consensus/client.ts'
import { DockerEngine } from '../../../providers/docker/docker-engine.ts'
import { ownContainerId } from '../../../providers/docker/own-container.ts'
import { type DockerReport, dockerReport } from '../../../providers/docker/report.ts'
import { ClusterRestartBrake } from '../../../providers/docker/restart-brake.ts'
import { DockerRestarter } from '../../../providers/docker/restarter.ts'
import { DockerRunOnce } from '../../../providers/docker/run-once.ts'
import { DockerSource, forgetContainers } from '../../../providers/docker/source.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { suggest } from '../../config/suggest.ts'
import type { Config } from '../../config/types.ts'
import { ok, skipped } from '../../findings/finding.ts'
import { dockerFindings } from '../../findings/rules/services.ts'
import type { FindingSource } from '../../findings/source.ts'
import { counted } from '../../findings/words.ts'
import type { Part } from '../../process/parts.ts'
import type { ClusterEventLog } from '../../telemetry/cluster-events/event-log.ts'
import type { ClusterEventType } from '../../telemetry/cluster-events/event-types.ts'
import type { Facts } from '../../wiring/facts.ts'
import { ClusterRunOnceLeases } from './run-once-leases.ts'

/** The parts that turn the containers of this host into services of this node. None is started. */
export interface DockerParts {
  readonly source: Part
  /** Null if the agent may not restart containers. */
  readonly restarter: Part | null
  /** Null if the agent may not start and stop containers. */
  readonly runOnce: RunOnceParts | null
  /** Null if the source is off. */
  readonly report: (() => DockerReport) | null
  readonly findings: FindingSource
}

/** Keeps one copy of a service running in the cluster. Its leases stop last, so that they end after the containers. */
interface RunOnceParts extends Part {
  readonly leases: ClusterRunOnceLeases
}

const OFF: FindingSource = { summaries: () => [skipped('docker', 'providers.docker is off')] }

/** Builds the source. If it is off, its part only removes the instances that an earlier run left in the catalogue. */
export function composeDocker(
  config: Config,
  { catalog, health, mesh, membership }: Pick<Facts, 'catalog' | 'health' | 'mesh' | 'membership'>,
  collaborators: {
    readonly logger: (part: string) => Logger
    readonly metrics: Registry
    readonly client: ConsensusClient
    readonly events: Pick<ClusterEventLog, 'add'>
  },
): DockerParts {
  const { logger, metrics, client, events } = collaborators
  const settings = config.providers.docker
  const { local } = catalog
  if (settings === null) {
    const forget: Part = {
      start: async () => forgetContainers({ local, health }),
      stop: async () => {},
    }
    return { source: forget, restarter: null, runOnce: null, report: null, findings: OFF }
  }
  const engine = new DockerEngine({ address: settings.socket })
  const timers = systemClock
  const log = logger('docker')
  const { name: node } = config.node
  const source = new DockerSource(
    {
      node,
      exposeByDefault: settings.exposeByDefault,
      mayRestart: settings.restart,
      mayRunOnce: settings.runOnce,
      routableNetworks: settings.routableNetworks,
      address: settings.address,
      suggest,
    },
    { engine, local, health, timers, random: Math.random, log, metrics },
  )
  const means = {
    source,
    engine,
    timers,
    log,
    metrics: source.metrics,
    onEvent: (event: ClusterEventType, data: Record<string, unknown>) => events.add(event, { node, ...data }),
  }
  const ownContainer = ownContainerId()
  const restarter = new DockerRestarter(
    { ownContainer },
    { ...means, brake: new ClusterRestartBrake({ node }, { client }) },
  )
  const leases = new ClusterRunOnceLeases(
    { node, nodeId: mesh.id },
    { membership, status: () => client.status(), client, clock: systemClock, log },
  )
  const runner = new DockerRunOnce({ ownContainer }, { ...means, leases })
  return {
    source,
    restarter: settings.restart ? restarter : null,
    runOnce: settings.runOnce ? withLeases(runner, leases) : null,
    findings: findingsOf(node, source),
    report: () =>
      dockerReport(source, settings.socket, timers.now(), (service) => ({
        holder: leases.holder(service),
        note: runner.note(service),
      })),
  }
}

/** The runner and its leases as one part. */
function withLeases(runner: DockerRunOnce, leases: ClusterRunOnceLeases): RunOnceParts {
  return {
    leases,
    start: async () => {
      await leases.claims.start()
      await runner.start()
    },
    stop: async () => {
      await runner.stop()
      await leases.claims.stop()
    },
  }
}

function findingsOf(node: string, source: DockerSource): FindingSource {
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

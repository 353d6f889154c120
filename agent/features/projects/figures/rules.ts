import type { WatchedDisk } from '../../../../providers/projects/figures/disks.ts'
import type { ContainerIncidents } from '../../../../providers/projects/figures/incidents.ts'
import {
  type ProjectRouter,
  RECENT_MS,
  type RequestSample,
} from '../../../../providers/projects/figures/requests.ts'
import type { SampledContainer } from '../../../../providers/projects/figures/usage.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { lasting, listed } from '../../../../runtime/words.ts'
import { explained, type Finding } from '../../../findings/finding.ts'
import { FREE_BYTES_LOW } from '../../../findings/rules/host.ts'
import { findingAbout } from '../cluster/named-findings.ts'
import { finding } from '../contract/finding-codes.ts'

const MEMORY_KILL_TOLD_MS = 3_600_000
const LOOP = { restarts: 3, withinMs: 600_000 }
/** When a route counts as failing. It needs 5xx errors in five samples, so that the brief errors of a failover do not count. */
const FAILING = { errors: 20, share: 0.1, samples: 5, quietMs: 60_000 }
const LOW = { share: 0.1, bytes: 5 * 2 ** 30, fullInMs: 12 * 3_600_000 }
const FULL = { share: 0.02, bytes: 256 * 2 ** 20 }

/** Reports a container that was killed for memory, or else one that restarts again and again. */
export function containerFindings(
  node: string,
  { subject: { project, name: service }, name }: Pick<SampledContainer, 'subject' | 'name'>,
  { crashesMs, memoryKillMs }: Readonly<ContainerIncidents>,
  nowMs: number,
): readonly Finding[] {
  const about = { node, subject: `${project}:${service}` }
  const what = `"${service}" of the project "${project}"`
  const restarts = crashesMs.filter((atMs) => nowMs - atMs < LOOP.withinMs).length
  const loop = `has restarted ${restarts} times within ${lasting(LOOP.withinMs)}`
  if (nowMs - memoryKillMs < MEMORY_KILL_TOLD_MS) {
    const detail = `the kernel killed a process of the container "${name}"${restarts < LOOP.restarts ? '' : `, which ${loop}`}`
    return [
      findingAbout(project, 'project-out-of-memory', {
        ...about,
        ...explained(`${what} ran out of memory on ${node}`, detail),
      }),
    ]
  }
  if (restarts < LOOP.restarts) return []
  const texts = explained(`${what} is in a restart loop on ${node}`, `the container "${name}" ${loop}`)
  return [findingAbout(project, 'project-restart-loop', { ...about, ...texts })]
}

/** Reports a route that keeps answering with 5xx. The finding names no node, so that the reports from all Traefiks merge into one. */
export function failingRoute(
  node: string,
  { name, project, service, urls }: ProjectRouter,
  samples: readonly RequestSample[],
  nowMs: number,
): readonly Finding[] {
  const recent = samples.filter(({ atMs }) => nowMs - atMs < RECENT_MS)
  const failed = recent.filter(({ errors }) => errors > 0)
  const requests = recent.reduce((sum, each) => sum + each.requests, 0)
  const errors = recent.reduce((sum, each) => sum + each.errors, 0)
  if (failed.length < FAILING.samples || errors < Math.max(FAILING.errors, FAILING.share * requests))
    return []
  if (failed.every(({ atMs }) => nowMs - atMs >= FAILING.quietMs)) return []
  const texts = explained(
    `a route of the project "${project}" often answers with 5xx`,
    `${errors} of ${requests} requests to ${urls[0] ?? `the router "${name}"`} within ${lasting(RECENT_MS)}, through the Traefik on ${node}`,
  )
  return [
    findingAbout(project, 'project-route-failing', {
      node: null,
      service,
      subject: `${project}:${name}`,
      ...texts,
    }),
  ]
}

interface DiskCircumstances {
  /** Names the project with the most data on the disk. */
  readonly largest: string | null
  /** Whether the disk also holds the agent's own `data_dir`. */
  readonly hasAgent: boolean
  readonly hasTightPool: boolean
}

/** Reports a disk that is or will soon be nearly full, unless `project-pool-tight` or `disk-full` (which names no project) already says as much. */
export function fillingDisk(
  node: string,
  { paths, freeBytes, sizeBytes, fullInMs }: WatchedDisk,
  { largest, hasAgent, hasTightPool }: DiskCircumstances,
): readonly Finding[] {
  const isBelow = ({ share, bytes }: typeof FULL): boolean => freeBytes < Math.min(bytes, share * sizeBytes)
  const isSoonFull = fullInMs !== null && fullInMs < LOW.fullInMs
  if (!isBelow(LOW) && !isSoonFull) return []
  if ((hasAgent && largest === null && freeBytes < FREE_BYTES_LOW) || (hasTightPool && !isBelow(FULL)))
    return []
  const trend = isSoonFull && !isBelow(FULL) ? `, and will be full in about ${lasting(fullInMs)}` : ''
  const seen = `the disk of ${listed(paths)} on ${node} has ${sizeText(freeBytes)} of ${sizeText(sizeBytes)} left${trend}`
  const about = { node, subject: paths[0] ?? '', severity: isBelow(FULL) ? 'fail' : 'warn' } as const
  return [
    finding('project-disk-filling', {
      ...about,
      ...(largest === null ? { seen } : explained(seen, largest)),
    }),
  ]
}

import type { Logger } from 'pino'
import type { Project } from '../../../../providers/projects/project.ts'
import { SEALED } from '../../../../providers/projects/store.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { Loop } from '../../../../runtime/loop.ts'
import type { Refusal } from './answers.ts'
import { commit, type Records } from './records.ts'

/** All bundles and secrets together, compressed. Each node holds them in memory, and rewrites its copy of them with each change. */
export const SEALED_BYTES_MAX = 16 * 2 ** 20
/** The scheduler may be about to name a revision of a secret that has just been replaced. */
const GRACE_MS = 10_000
const SWEPT_MAX = 64

/** Why this node cannot seal anything; null if it can. */
export function keyRefusal({ secrets }: Records): Refusal | null {
  try {
    secrets.storing(SEALED.secret, { label: '', text: '' })
    return null
  } catch {
    return {
      where: null,
      message: 'files and secrets of projects are sealed with the cluster key, and this node has none',
      remedy: 'make one with `constellation keygen`, set cluster.key_file, and restart the agent',
    }
  }
}

/** The sealed names that records refer to. `changed` stands in for the stored project of its name. */
export function namesInUse({ store }: Records, changed?: Project): ReadonlySet<string> {
  const projects = new Map(store.projects.values)
  if (changed) projects.set(changed.name, changed)
  const versions = [...projects.values()].flatMap(({ versions }) => versions)
  const revisions = [
    ...store.secrets.values.values().map(({ revision }) => revision),
    ...versions.flatMap(({ secrets }) => Object.values(secrets)),
  ]
  return new Set([
    ...versions.map(({ bundle }) => SEALED.bundle + bundle),
    ...revisions.map((revision) => SEALED.secret + revision),
    ...projects.values().flatMap(({ follows }) => (follows ? [SEALED.given + follows.given] : [])),
  ])
}

/** The bytes that the stored values among these names hold. */
export function bytesOf({ secrets }: Records, names: ReadonlySet<string>): number {
  return names
    .values()
    .reduce((sum, name) => sum + Buffer.byteLength(secrets.values.get(name)?.text ?? '', 'base64'), 0)
}

/** The refusal of a write after which the cluster would hold so many bytes; null within the bound. */
export function roomRefusal(bytes: number): Refusal | null {
  if (bytes <= SEALED_BYTES_MAX) return null
  return {
    where: null,
    message: `the files and secrets of all projects would take ${(bytes / 2 ** 20).toFixed(1)} MiB, and the cluster holds ${SEALED_BYTES_MAX / 2 ** 20} MiB`,
    remedy: 'put large files into images, or remove projects and secrets that you no longer need',
  }
}

/** Deletes the bundles and the values of secrets that no record has named for a while. */
export function sweepLoop(
  records: Records,
  {
    log,
    clock,
    graceMs = GRACE_MS,
  }: { readonly log: Logger; readonly clock: Clock; readonly graceMs?: number },
): Loop {
  let unusedSince = new Map<string, number>()
  const step = async (signal: AbortSignal): Promise<number> => {
    const now = clock.now()
    unusedSince = new Map(unusedNames(records).map((name) => [name, unusedSince.get(name) ?? now]))
    // The others step in only if the leader does not, for it may run an older release.
    const waitMs = records.client.status().role === 'leader' ? graceMs : 3 * graceMs
    const leftMs = (name: string): number => (unusedSince.get(name) ?? now) + waitMs - now
    const nextMs = unusedSince
      .keys()
      .map(leftMs)
      .reduce((a, b) => Math.min(a, b), Infinity)
    if (nextMs > 0) return nextMs
    const decide = () => {
      const due = unusedNames(records).filter((name) => leftMs(name) <= 0)
      return {
        answer: null,
        operations: due.slice(0, SWEPT_MAX).map((name) => records.secrets.removing(name)),
      }
    }
    await commit(records, null, decide, { signal })
    return graceMs
  }
  return new Loop(
    { retryMs: graceMs },
    {
      step,
      failed: (err) => log.debug({ err }, 'cannot delete unused files and secrets of projects yet'),
      watch: (wake) => [records.store.onChange(wake)],
    },
  )
}

function unusedNames(records: Records): readonly string[] {
  const { store, secrets } = records
  // A record of a later release may name any of them.
  if (store.projects.unreadable.size + store.secrets.unreadable.size > 0) return []
  const inUse = namesInUse(records)
  return [...secrets.values.keys(), ...secrets.locked].filter(
    (name) => Object.values(SEALED).some((prefix) => name.startsWith(prefix)) && !inUse.has(name),
  )
}

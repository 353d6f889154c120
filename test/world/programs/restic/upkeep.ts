/* The commands that change snapshots, delete data, or look for damage. Each has the repository for itself. */

import { Blobs, type Pack } from './blobs.ts'
import { idOf, type Repository } from './repository.ts'
import { complaintOf, Failure, print, type Run, warn } from './run.ts'
import { findSnapshots, loadSnapshot, nodesOf, type Snapshot, snapshotsOf } from './snapshots.ts'

const HOUR_MS = 3_600_000
/** By the flag of `forget`, what all times of one period have in common. Weeks begin on Monday, and 1970 began on a Thursday. */
export const PERIODS: Readonly<Record<string, (time: string) => unknown>> = {
  'keep-hourly': (time) => time.slice(0, 13),
  'keep-daily': (time) => time.slice(0, 10),
  'keep-weekly': (time) => Math.floor((Date.parse(time) / HOUR_MS / 24 + 3) / 7),
  'keep-monthly': (time) => time.slice(0, 7),
  'keep-yearly': (time) => time.slice(0, 4),
}

/** `tag` writes each snapshot anew, and then removes the old one. */
export async function tag(run: Run): Promise<void> {
  for (const { id, time, tree, hostname } of await findSnapshots(run, run.words)) {
    await run.repository.saveJson('snapshots', { time, tree, hostname, tags: run.flags.set?.[0]?.split(',') })
    await run.repository.remove('snapshots', id)
  }
}

/** `forget` removes the named snapshots, or else those of each host that its flags do not keep. */
export async function forget(run: Run): Promise<void> {
  const isByRules = run.words.length === 0
  const hosts = Map.groupBy(isByRules ? await snapshotsOf(run) : [], ({ hostname }) => hostname)
  const groups = [...hosts.values()].map((snapshots) => ({ remove: expiredOf(run, snapshots) }))
  const doomed = isByRules ? groups.flatMap(({ remove }) => remove) : await findSnapshots(run, run.words)
  for (const { id } of doomed) await run.repository.remove('snapshots', id)
  if (groups.length > 0) print(run.process, groups)
}

/** @param snapshots the oldest first */
function expiredOf({ flags }: Run, snapshots: readonly Snapshot[]): Snapshot[] {
  const kept = Object.entries(PERIODS).flatMap(([flag, periodOf]) => {
    const lastOfEach = new Map(snapshots.map((each) => [periodOf(each.time), each]))
    return [...lastOfEach.values()].reverse().slice(0, Number(flags[flag]?.[0] ?? 0))
  })
  const latestMs = Math.max(...snapshots.map(({ time }) => Date.parse(time)).filter((ms) => ms < Date.now()))
  return snapshots.filter((each) => !kept.includes(each) && Date.parse(each.time) <= latestMs - 24 * HOUR_MS)
}

/** `prune` deletes the packs that no index lists, copies what is needed out of the partly used ones, and deletes those after the index. */
export async function prune(run: Run): Promise<void> {
  const { repository, flags } = run
  const blobs = await Blobs.load(repository)
  const used = await usedBlobs(run, blobs)
  const unknown = used.values().find((id) => !blobs.has(id))
  if (unknown !== undefined)
    throw new Failure(`{<data/${unknown.slice(0, 8)}>} not found in the index\nFatal: index is not complete`)
  const stored = (await repository.list('data')).map(({ name }) => name)
  const all = [...blobs.packs.values()]
  const needed = all.filter((pack) => pack.blobs.some(({ id }) => used.has(id)))
  if (needed.some(({ name }) => !stored.includes(name)))
    throw new Failure('Fatal: packs from index missing in repo')
  for (const name of stored) if (!blobs.packs.has(name)) await repository.remove('data', name)
  const kept = needed.filter((pack) => flags['max-repack-size'] || pack.blobs.every(({ id }) => used.has(id)))
  for (const pack of needed.filter((each) => !kept.includes(each)))
    for (const { id } of pack.blobs) if (used.has(id)) await blobs.write(pack.kind, await blobs.read(id))
  if (kept.length === all.length) return
  await replaceIndex(repository, [...kept, ...(await blobs.flush())])
  for (const pack of all)
    if (!kept.includes(pack) && stored.includes(pack.name)) await repository.remove('data', pack.name)
}

/** `rebuild-index` drops the packs that are missing, and reads the lists of those that are new or have another size. */
export async function rebuildIndex({ repository, flags }: Run): Promise<void> {
  const blobs = flags['read-all-packs'] ? new Blobs(repository) : await Blobs.load(repository)
  const packs: Pack[] = []
  for (const { name, size } of await repository.list('data')) {
    const known = blobs.packs.get(name)
    const pack = known?.size === size ? known : await blobs.inspect(name)
    if (pack !== null) packs.push(pack)
  }
  await replaceIndex(repository, packs)
}

/** `check --read-data` names each pack that is missing or damaged, and each blob that a snapshot lacks. */
export async function check(run: Run): Promise<void> {
  const { process, repository } = run
  const blobs = await Blobs.load(repository)
  const stored = (await repository.list('data')).map(({ name }) => name)
  const errors: string[] = []
  for (const name of blobs.packs.keys()) {
    const found = stored.includes(name) ? idOf(await repository.load('data', name)) : null
    if (found === null) errors.push(`pack ${name}: does not exist`)
    else if (found !== name) errors.push(`Pack ID does not match, want ${name}, got ${found}`)
  }
  try {
    for (const id of await usedBlobs(run, blobs))
      if (!blobs.has(id)) errors.push(`blob ${id} not found in index`)
  } catch (error) {
    errors.push(`error for tree: ${complaintOf(error)}`)
  }
  for (const line of errors) warn(process, line)
  if (errors.length > 0) throw new Failure('Fatal: repository contains errors')
}

async function usedBlobs(run: Run, blobs: Blobs): Promise<Set<string>> {
  const used = new Set<string>()
  for (const { name } of await run.repository.list('snapshots')) {
    const snapshot = await loadSnapshot(run, name)
    for (const { content } of await nodesOf(blobs, snapshot)) for (const id of content) used.add(id)
    used.add(snapshot.tree)
  }
  return used
}

async function replaceIndex(repository: Repository, packs: readonly Pack[]): Promise<void> {
  const obsolete = await repository.list('index')
  await repository.saveJson('index', packs)
  for (const { name } of obsolete) await repository.remove('index', name)
}

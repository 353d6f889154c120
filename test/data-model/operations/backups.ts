/* Backups, restores, and the snapshots of a standby. */

import type { BackupList } from '../../../agent/features/projects/contract/backups.ts'
import type { PoolSnapshotList } from '../../../agent/features/projects/contract/standby.ts'
import { isInFuture } from '../../../providers/projects/model/backups/dates.ts'
import { readOrEmpty } from '../../../runtime/read.ts'
import { dirOf, writeByHand } from '../meddling.ts'
import {
  type Backup,
  type Contents,
  either,
  heldBetween,
  mountsOf,
  type Possible,
  type Project,
} from '../model.ts'
import { onHost } from '../observe.ts'
import { type ProjectOperation, storesIn, when } from '../operation.ts'
import { violation } from '../oracle.ts'
import type { Play, Result } from '../play.ts'
import { failingIf, holderOf, maybeFailing, otherHost, stop } from './projects.ts'

/** A snapshot is dated some time before or after the moment that it shows. */
const SNAPSHOT_SLACK_MS = 10_000

export const BACKUPS = {
  /** `backup a files|dump|inside|verified|excluding`. `excluding` leaves out a marker that the user writes first. `inside` chooses a target within the project's own absolute path. Only `verified` leaves the verifications on, since they take long. */
  backup: {
    isBasic: true,
    weight: ({ isDeployed, backups }) => when(isDeployed, backups === 0 ? 9 : 3),
    draw(sketch, dice) {
      const isFirst = sketch.backups++ === 0
      if (isFirst && storesIn(sketch, 'path').length > 0 && dice.chance(0.4)) return ['inside']
      if (isFirst && dice.chance(0.25)) return ['verified']
      if (isFirst && dice.chance(0.2)) return ['excluding']
      return [isFirst && !sketch.hasStandby && dice.chance(0.4) ? 'dump' : 'files']
    },
    run: (play, project, how) => project.deployed !== null && backUp(play, project, how),
  },
  /** `restore a newest|first|elsewhere [failing]`, also after `remove`. */
  restore: {
    isBasic: true,
    weight: ({ backups, isEdited }) => when(backups > 0, isEdited ? 3 : 7),
    draw(sketch, dice) {
      Object.assign(sketch, { isDeployed: true, isStopped: false, isEdited: true })
      return [dice.pick(['newest', 'newest', 'newest', 'first', 'elsewhere']), ...maybeFailing(dice, 0.12)]
    },
    async run(play, project, which, how) {
      const backup = which === 'first' ? project.backups[0] : await newestBackup(play, project)
      if (backup === undefined) return false
      const on = which === 'elsewhere' ? await hostWithoutData(play, project) : undefined
      const flags = which === 'first' ? `--backup ${backup.id}` : on === undefined ? '' : `--on ${on}`
      return failingIf(play, project, how, () => restore(play, project, backup, flags))
    },
  },
  /** `snapshot a restore|delete PERCENT [stopped]`: the snapshot at that place in the list. With `stopped`, the user first stops the project. */
  snapshot: {
    weight: ({ isDeployed, hasStandby }) => when(isDeployed && hasStandby, 4),
    draw(sketch, dice) {
      const [verb, percent] = [dice.pick(['restore', 'delete']), dice.pick(['0', '50', '99'])]
      // The next steps then meet restored data on which nothing has started.
      const stops = verb === 'restore' && percent !== '99' && sketch.versions % 2 === 0
      sketch.isStopped ||= stops
      return [verb, percent, ...(stops ? ['stopped'] : [])]
    },
    async run(play, project, verb, percent, how) {
      if (project.deployed === null) return false
      const listed = await play.command(project, `projects snapshots ${project.name} --json`)
      if (!listed.isDone) return false
      const { snapshots }: PoolSnapshotList = JSON.parse(listed.out)
      const snapshot = snapshots[Math.floor((snapshots.length * Number(percent)) / 100)]
      if (snapshot === undefined) return false
      if (verb === 'delete')
        return play.change(project, `projects snapshots ${project.name} --delete ${snapshot.id}`)
      const contents = contentsAfter(play, project, snapshot)
      if (how === 'stopped') await stop(play, project)
      const words = `projects restore ${project.name} --snapshot ${snapshot.id} --yes`
      return play.change(project, words, { contents })
    },
  },
} satisfies Record<string, ProjectOperation>

/** The product names no host of a removed project, so its stores tell where it was. */
async function hostWithoutData(play: Play, project: Project): Promise<string | undefined> {
  if (project.deployed !== null) return otherHost(play, project, '1')
  const former = project.file.mounts.map(({ store }) => play.model.store(store).host)
  return play.cluster.names.find((name) => !former.includes(name))
}

/** Returns what the stores must hold after the restore of a snapshot. Its index on the disk tells which of them it has. */
function contentsAfter(
  { cluster, model }: Play,
  project: Project,
  { at, kind, places }: PoolSnapshotList['snapshots'][number],
): Contents {
  const atMs = Date.parse(at)
  // Unsent writes are dated by the return of their host, and a wrong clock dates anything wrongly.
  const slackMs = kind === 'unsent' || cluster.hadWrongClock ? Number.POSITIVE_INFINITY : SNAPSHOT_SLACK_MS
  const index = readOrEmpty(onHost(cluster.host(places[0].node), `${places[0].path}/items.json`))
  const keys = Object.keys(JSON.parse(index || '{}'))
  const contents = model.storesOf(project).map((store): [string, Possible] => {
    const source = mountsOf(project).find((mount) => mount.store === store.id)?.source
    // A folder that the user has copied is another item.
    const name = source?.kind === 'folder' ? (source.dir ?? store.id) : `${store.id}[xy]*`
    if (keys.some((key) => new RegExp(`[:/-]${name}(/|$)`).test(key))) {
      const held = heldBetween(store, atMs - slackMs, atMs + slackMs)
      const known = held.length > 0 ? held : [store.history[0]?.markers ?? '']
      // No service has shown what an earlier restore has brought into a stopped project, so the history lacks that.
      const isUnseen = !project.mustRun && atMs + slackMs >= (store.history.at(-1)?.atMs ?? 0)
      return [store.id, isUnseen ? either(known, store.possible) : known]
    }
    // A later store that no service mounts is left only in the snapshot of the replaced data (standby.md, "Snapshots").
    return [store.id, source === undefined ? either(store.possible, ['']) : store.possible]
  })
  return new Map(contents)
}

/** Returns the backup that a plain restore must take. It may pass over only those that a wrong clock has dated (backups.md, "A wrong clock"). */
export async function newestBackup(play: Play, project: Project): Promise<Backup | undefined> {
  const { backups, name } = project
  if (!backups.some(({ isMisdated }) => isMisdated)) return backups.at(-1)
  // Without --yes and without a terminal, the command only shows its preview.
  const { text } = await play.command(project, `projects restore ${name}`)
  const chosen = /from the backup (\w+) of/.exec(text)?.[1] ?? 'none'
  const allowed = backups.slice(
    Math.max(
      0,
      backups.findLastIndex(({ isMisdated }) => !isMisdated),
    ),
  )
  return allowed.find(({ id }) => id.includes(chosen)) ?? backups.at(-1)
}

/** Restores a backup, and checks that no backup is lost by that. */
export async function restore(play: Play, project: Project, backup: Backup, flags: string): Promise<Result> {
  // A service starts empty before its dump is loaded (backups.md, "Dumps").
  for (const id of backup.dumped) play.allowAtStart(id, [''])
  const before = await listedBackups(play, project)
  const result = await play.change(project, `projects restore ${project.name} --yes ${flags}`, backup)
  const after = result.isDone ? await listedBackups(play, project) : null
  const lost = after === null ? [] : (before ?? []).filter((id) => !after.includes(id))
  if (lost.length > 0)
    play.report(violation('2', 'backups-lost', `the restore of ${project.name} has lost the backups ${lost}`))
  return result
}

/** Returns false if the project has no host. @param to the host for a first backup; by default one without its data */
export async function backUp(
  play: Play,
  project: Project,
  how: string,
  to?: string,
): Promise<Result | false> {
  const { name, deployed } = project
  const [holder, detail] = [await holderOf(play, project), await play.watch.detail(project)]
  if (deployed === null || holder === undefined) return false
  let flags = ''
  if (!detail?.backups?.targets.length) {
    const [path] = deployed.mounts.flatMap(({ source }) =>
      source.kind === 'path' ? `${source.path}/backups` : [],
    )
    const isInside = how === 'inside' && path !== undefined
    if (isInside) await play.shell(play.cluster.host(holder), `mkdir -p ${path}`)
    flags = `--to ${isInside ? path : (to ?? (await otherHost(play, project, '2')))} --every never${how === 'verified' ? '' : ' --verify-every never'}`
  }
  const ofDb = mountsOf(project).filter(({ service }) => service === 'db')
  const isDumpable =
    how === 'dump' &&
    ofDb.length > 0 &&
    ofDb.every(({ store, isDisposable }) => store[0] === name.at(-1) && !isDisposable)
  const dumped = isDumpable ? ofDb.map(({ store }) => store) : project.dumped
  for (const store of isDumpable ? dumped : []) play.watch.everDumped.add(store)
  if (isDumpable)
    flags += ` --dump 'db=cd /data; tar -c $(ls -d ${dumped.join(' ')})' --load 'db=tar -x -C /data'`
  if (how === 'excluding') flags += await excludeMarker(play, project)
  const contents = play.model.contentsOf(project)
  const result = await play.change(project, `projects backup ${name} --yes ${flags}`)
  const { dumps = [], tasks = [] } = (await play.watch.detail(project))?.backups ?? {}
  if (dumps.length > 0) project.dumped = dumped
  const isMisdated = tasks.some(
    ({ kind, lastOk }) => kind === 'backup' && isInFuture(Date.parse(lastOk?.at ?? ''), Date.now()),
  )
  const ids = [...new Set(result.text.match(/(?<=backup )[0-9a-f]{8}\b/g))]
  if (result.isDone && ids.length > 0)
    project.backups.push({ id: ids.join(), spec: deployed, contents, dumped: project.dumped, isMisdated })
  // The newest backup may be one that the model does not know.
  else if (/^ {2}n\d {2}/m.test(result.text) || result.isDone) project.backups.length = 0
  return result
}

/** Writes a marker into the first mount of `db`, and returns the flag that leaves all such markers out. */
async function excludeMarker(play: Play, project: Project): Promise<string> {
  const mount = mountsOf(project).find(
    ({ service, isDisposable, isReadOnly }) => service === 'db' && !isDisposable && !isReadOnly,
  )
  const dir = mount && (await dirOf(play, project, mount.store))
  if (!dir || play.cluster.hasFullDisk) return ''
  play.watch.enter(writeByHand(play, dir), mount, true)
  return " --exclude '*.hand-*'"
}

/** Null if a target cannot be read. */
async function listedBackups(play: Play, project: Project): Promise<string[] | null> {
  // Listing starts a container, so it is done only where a restore could reach the repository.
  const targets = (await play.watch.detail(project))?.backups?.targets ?? []
  if (!targets.some(({ address }) => address.includes('/'))) return null
  const { out } = await play.command(project, `projects backups ${project.name} --json`)
  return out === '' ? null : (JSON.parse(out) as BackupList).backups.map(({ id }) => id)
}

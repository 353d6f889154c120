/* A recovery from a lost host separates the projects that have shared data there. The product must say so. */

import { until } from '../../until.ts'
import { type Backup, mountsOf, type Project } from '../model.ts'
import { fits, violation } from '../oracle.ts'
import type { Play, Result } from '../play.ts'
import type { Host } from '../rigs/rig.ts'
import { restore } from './backups.ts'
import { holderOf } from './projects.ts'

/** Restores a backup away from a lost host. The projects that stay there keep the shared stores as they are. */
export async function restoreApart(
  play: Play,
  project: Project,
  backup: Backup,
  lost: Host,
): Promise<Result> {
  const { model } = play
  const shared = model.storesOf(project).filter((store) => model.isUsedByOther(store, project))
  const mounted = project.deployed?.mounts ?? []
  const own = [...backup.contents].filter(([id]) => !shared.includes(model.store(id)))
  const result = await restore(play, project, { ...backup, contents: new Map(own) }, '')
  for (const { id } of shared) play.allowAtStart(id, backup.contents.get(id) ?? null)
  if (!result.isDone) return result
  for (const store of shared) {
    model.separate(store, project)
    const seen = (await play.watch.services()).mounted.find(
      (each) => each.project === project.name && each.store === store.id,
    )
    if (seen !== undefined && !fits(backup.contents.get(store.id) ?? null, seen.markers))
      play.report(
        violation('1', 'older', `the restore has given ${project.name} [${seen.markers}] in ${store.id}`),
      )
    // A takeover may have separated the two already.
    if (store.host !== lost.name || !mounted.some((mount) => mount.store === store.id)) continue
    // No record says what plain Compose mounts on a lost host.
    for (const other of model.sharersOf(store, project).filter(({ deployed }) => deployed !== null)) {
      if (!new RegExp(`is shared with .*"${other.name}`).test(result.text))
        play.report(violation('3', 'silent', `the restore of ${project.name} does not name ${other.name}`))
      if (seen !== undefined) await requireFinding(play, project, other)
    }
  }
  return result
}

async function requireFinding(play: Play, project: Project, other: Project): Promise<void> {
  const { text } = await play.command(project, 'doctor')
  if (!new RegExp(`"${project.name}\\S* no longer shares its data with .*"${other.name}`).test(text))
    play.report(
      violation('3', 'silent', `no finding says that ${project.name} is separated from ${other.name}`),
    )
}

/**
 * A takeover takes a pool away from the projects that borrow its data, and those must wait. The user does as they advise, and moves the
 * lender back. Call it once all hosts are up again.
 */
export async function reunite(play: Play): Promise<void> {
  const { model } = play
  for (const lender of play.projects.filter(({ deployed }) => deployed !== null)) {
    const holder = (await play.watch.detail(lender))?.standby?.holder
    if (holder === undefined) continue
    const lent = mountsOf(lender)
      .map(({ store }) => model.store(store))
      .filter(({ users }) => users.includes(lender.name))
    for (const borrower of new Set(lent.flatMap((store) => model.sharersOf(store, lender)))) {
      const host = await holderOf(play, borrower)
      if (host === undefined || host === holder) continue
      // After an orderly stop of that host, the lender returns by itself as soon as the host has a current copy.
      const isBack = async () => (await play.watch.detail(lender))?.standby?.holder === host
      if (borrower.deployed !== null && (await until(isBack, { within: 30_000 }).catch(() => false))) continue
      if (borrower.deployed !== null) await requireFinding(play, lender, borrower)
      const { isDone, text } = await play.change(lender, `projects move ${lender.name} ${host}`)
      if (!isDone) borrower.mustRun = false
      if (!isDone && !lender.blocked.has(host))
        play.report(
          violation('way-out', 'apart', `${lender.name} does not return to ${borrower.name}: ${text.trim()}`),
        )
      // The product does not start the containers of plain Compose, so it cannot make them wait.
      if (borrower.deployed === null) for (const store of lent) model.separate(store, borrower)
    }
  }
}

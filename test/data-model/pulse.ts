/* Writes while a command runs, so that a change cannot lose the last writes of the containers that it stops. */

import { writeFileSync } from 'node:fs'
import { readOrEmpty } from '../../runtime/read.ts'
import type { Mount } from './compose.ts'
import { mountsOf, type Project } from './model.ts'
import { fits, violation } from './oracle.ts'
import type { Play } from './play.ts'

const FILE = 'pulse'
/** A service needs longer than this to stop, so one write always follows its stop signal. */
const EVERY_MS = 250

/**
 * Keeps overwriting one file in each store of a project with the time, for as long as its present container runs. The returned
 * function ends that. With `keepsData`, it reports each store that has its markers, and not the last of those writes.
 */
export async function startPulse(
  play: Play,
  project: Project,
): Promise<(keepsData: boolean) => Promise<void>> {
  const { cluster, model, watch } = play
  if (!cluster.rig.isInstant || cluster.hasFullDisk || !project.mustRun) return async () => {}
  // A folder that is edited to be read-only is shipped with the files, as it was before the deploy.
  const isWritten = ({ isReadOnly, isDisposable, line }: Mount): boolean =>
    !isReadOnly && !isDisposable && !line?.endsWith(':ro')
  const sightings = async () =>
    (await watch.services()).mounted.filter(
      ({ project: name, store, markers }) =>
        name === project.name &&
        markers !== '' &&
        fits(model.store(store).possible, markers) &&
        mountsOf(project).some((each) => each.store === store && isWritten(each)),
    )
  const written = new Map<string, string>()
  const open = new Set(await sightings())
  const timer = setInterval(() => {
    for (const each of open)
      try {
        const text = String(Date.now())
        writeFileSync(`${each.dir}/${FILE}`, text, { flush: true })
        written.set(each.store, text)
      } catch {
        open.delete(each)
      }
  }, EVERY_MS)
  return async (keepsData) => {
    clearInterval(timer)
    for (const { store, host, dir } of keepsData ? await sightings() : []) {
      const [last, found] = [written.get(store), readOrEmpty(`${dir}/${FILE}`)]
      if (last === undefined || found === last) continue
      const text = `${project.name} finds the write of "${found}" in ${store} on ${host}, and the last one was at ${last}`
      play.report(violation('1', 'last-writes', text))
    }
  }
}

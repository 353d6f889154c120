import { appendFile, readlink, rename, rm, symlink, utimes } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { syncPath } from '../../../runtime/atomic-file.ts'
import { readCurrent, type TargetLayout } from './claim.ts'
import { ABSENT, unless } from './disk.ts'
import { RELEASE_NAME } from './release.ts'

/** A switch of `current` that was not confirmed. */
export interface UnconfirmedSwitch {
  /** The release that was current before; null if there was none. */
  readonly lastGood: string | null
}

/** Notes durably that the coming switch must be confirmed. An open trial goes on, and keeps its last good release. */
export async function beginTrial(layout: TargetLayout): Promise<void> {
  const lastGood = ((await readTrial(layout)) ?? { lastGood: await readCurrent(layout) }).lastGood
  await unless(['EEXIST'], () => symlink(lastGood ?? 'none', join(layout.state, 'trial')))
  // The way back is made now, since the disk may be full when it is needed.
  if (lastGood !== null) await makeLink(layout, 'back', lastGood)
  await syncPath(layout.state)
}

export async function readTrial({ state }: TargetLayout): Promise<UnconfirmedSwitch | null> {
  const name = await unless(ABSENT, () => readlink(join(state, 'trial')))
  return name === null ? null : { lastGood: RELEASE_NAME.test(name) ? name : null }
}

export async function endTrial({ state }: TargetLayout): Promise<void> {
  await rm(join(state, 'trial'), { force: true })
  await rm(join(state, 'back'), { force: true })
  await syncPath(state)
}

/** Points `current` to a release, atomically and durably. @throws SourceError as `readCurrent` */
export async function switchCurrent(layout: TargetLayout, name: string, nowMs: number): Promise<void> {
  const back = join(layout.state, 'back')
  const isBack = basename((await unless(ABSENT, () => readlink(back))) ?? '') === name
  const link = isBack ? back : await makeLink(layout, 'next', name)
  const left = await readCurrent(layout)
  if (left !== null) {
    const record = join(layout.records, left)
    await appendFile(record, '')
    await utimes(record, nowMs / 1000, nowMs / 1000)
  }
  await rename(link, layout.current)
  await syncPath(layout.folder)
}

/** The link is relative, so that it also works where the folder is mounted into a container. */
async function makeLink({ state }: TargetLayout, link: string, name: string): Promise<string> {
  const path = join(state, link)
  await rm(path, { force: true })
  await symlink(`releases/${name}`, path)
  return path
}

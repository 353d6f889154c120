/* Prepares the paths that a restore writes, and puts them in place. `Restic` describes the calls. */

import { chmod, mkdir, readdir, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { run } from '../../pools/helper/programs.ts'
import { ResticError } from '../errors.ts'
import type { PathSwap } from '../repository.ts'
import {
  createFolder,
  hostPathOf,
  mountedPaths,
  resolveMounted,
  statIfThere,
  syncFolder,
} from './host-files.ts'

const HIDDEN = '.constellation-'

/** Creates empty files and folders, so that the engine can mount them. */
export async function createPaths(paths: readonly { path: string; isFile: boolean }[]): Promise<void> {
  for (const { path, isFile } of paths) {
    const resolved = await resolveMounted(path)
    await mkdir(dirname(resolved), { recursive: true })
    await (isFile ? writeFile(resolved, '', { flag: 'a', mode: 0o600 }) : createFolder(resolved))
  }
}

export async function planSwap(given: string, id: string): Promise<PathSwap> {
  const resolved = await resolveMounted(given)
  const path = hostPathOf(resolved)
  const mounted = mountedPaths()
  const isFolder = (await statIfThere(resolved))?.isDirectory()
  const obstacle = mounted.find((point) => (isFolder ? point.startsWith(`${resolved}/`) : point === resolved))
  if (obstacle !== undefined)
    throw new ResticError(
      'RESTIC_FAILED',
      `"${given}" cannot be replaced while "${hostPathOf(obstacle)}" is mounted; unmount that first`,
    )
  const prefix = mounted.includes(resolved) ? join(path, HIDDEN) : `${path}.`
  return { path: given, resolved: path, staged: `${prefix}restore-${id}`, kept: `${prefix}replaced-${id}` }
}

export async function completeSwap(swap: PathSwap): Promise<void> {
  const [path, staged, kept] = await Promise.all([
    entryAt(swap.resolved),
    entryAt(swap.staged),
    entryAt(swap.kept),
  ])
  if ((await statIfThere(staged)) !== null)
    await (dirname(staged) === path ? swapContents : swapNames)(path, staged, kept)
  await syncFolder(dirname(staged))
}

export async function discardSwap({ staged }: PathSwap): Promise<void> {
  await rm(await entryAt(staged), { recursive: true, force: true })
}

/** Does not follow the last name, which a container may have replaced with a link. */
async function entryAt(path: string): Promise<string> {
  return join(await resolveMounted(dirname(path)), basename(path))
}

async function swapNames(path: string, staged: string, kept: string): Promise<void> {
  // After a crash between the two steps, the engine may have created the path again.
  if ((await statIfThere(path)) !== null)
    await rename(path, (await statIfThere(kept)) === null ? kept : `${kept}.${Date.now()}`)
  await rename(staged, path)
}

/** A mount point cannot be renamed, so its entries move. `kept` appears only when all old entries have left. */
async function swapContents(path: string, staged: string, kept: string): Promise<void> {
  if ((await statIfThere(kept)) === null) {
    const partial = `${kept}.partial`
    await createFolder(partial)
    await moveEntries(path, partial, (name) => !name.toString().startsWith(HIDDEN))
    await rename(partial, kept)
    await syncFolder(path)
  }
  await moveEntries(staged, path, () => true)
  // The folder is empty now, so this copies only its owner, mode and extended attributes.
  await run(['cp', '--archive', '--no-target-directory', staged, path])
  // cp leaves a sticky bit.
  await chmod(path, (await stat(staged)).mode)
  await rmdir(staged)
}

async function moveEntries(from: string, to: string, isMoved: (name: Buffer) => boolean): Promise<void> {
  for (const folder of [from, to])
    if (!(await statIfThere(folder))?.isDirectory())
      throw new ResticError('RESTIC_FAILED', `"${hostPathOf(folder)}" is not a folder; remove it`)
  // Names need not be UTF-8.
  const below = (folder: string, name: Buffer): Buffer => Buffer.concat([Buffer.from(`${folder}/`), name])
  for (const name of (await readdir(from, 'buffer')).filter(isMoved))
    await rename(below(from, name), below(to, name))
  await syncFolder(to)
  await syncFolder(from)
}

/* The commands that read a snapshot. */

import fs from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isWithin } from '../../../../providers/helpers/mounts.ts'
import { expressionOf } from '../../../../providers/restic/patterns.ts'
import { TAR_END } from '../../../../runtime/tar-header.ts'
import { bytesOf, TYPES } from '../tools/tar.ts'
import { BYTES_PER_MS } from './backup.ts'
import { Blobs } from './blobs.ts'
import { Failure, print, type Run, reasonOf, warn } from './run.ts'
import { findSnapshot, findSnapshots, nodesOf, type TreeNode } from './snapshots.ts'

const TYPE_NAMES = { file: 'file', directory: 'dir', link: 'symlink', socket: 'socket' }
/** How far Go's `FileMode` has the bits for setuid, setgid and sticky to the left of where POSIX has them. */
const SHIFTS = [
  [0o4000, 12],
  [0o2000, 12],
  [0o1000, 11],
] as const

function describe({ path, kind, size, mode, uid, gid, modifiedMs }: TreeNode): object {
  return {
    ...{ name: basename(path), path, type: TYPE_NAMES[kind], uid, gid, ...(kind === 'file' && { size }) },
    mode: SHIFTS.reduce((all, [bit, shift]) => all | ((mode & bit) << shift), mode & 0o777),
    mtime: new Date(modifiedMs).toISOString(),
  }
}

/** `ls` prints the snapshot, and then each of the named folders with its entries. */
export async function ls(run: Run): Promise<void> {
  const [word = '', ...folders] = run.words
  const blobs = await Blobs.load(run.repository)
  for (const snapshot of await findSnapshots(run, [word])) {
    print(run.process, snapshot)
    for (const node of await nodesOf(blobs, snapshot))
      if (folders.includes(node.path) || folders.includes(dirname(node.path)))
        print(run.process, describe(node))
  }
}

/** `find` prints the nodes with these names, and all below them. */
export async function find(run: Run): Promise<void> {
  const blobs = await Blobs.load(run.repository)
  const expressions = run.words.map((name) => expressionOf(`**/${name}`))
  const found: object[] = []
  for (const snapshot of await findSnapshots(run, run.flags.snapshot ?? [])) {
    const nodes = (await nodesOf(blobs, snapshot)).filter(({ path }) =>
      expressions.some((each) => each?.test(path)),
    )
    if (nodes.length > 0) found.push({ matches: nodes.map(describe) })
  }
  print(run.process, found)
}

/** `dump` prints a file, or a tar of the entries of a folder. */
export async function dump(run: Run): Promise<void> {
  const { process, words } = run
  const [, path = ''] = words
  const { blobs, nodes } = await open(run)
  const top = nodes.find((each) => each.path === path)
  if (top === undefined) throw new Failure(`cannot dump file: path "${path}" not found in snapshot`, 2)
  if (top.kind === 'link')
    throw new Failure(`cannot dump file: "${path}" should be a file, but is a "symlink"`, 2)
  if (top.kind === 'file') {
    for await (const bytes of contentOf(blobs, top)) process.stdout.write(bytes)
    return
  }
  for (const node of nodes.filter((each) => each !== top && isWithin(each.path, path))) {
    const { kind, mode, uid, gid, target, modifiedMs } = node
    const name = node.path.slice(1) + (kind === 'directory' ? '/' : '')
    const records = {
      path: name,
      linkpath: target,
      uid: `${uid}`,
      gid: `${gid}`,
      mtime: `${Math.round(modifiedMs / 1000)}`,
    }
    const content = Buffer.concat(await Array.fromAsync(contentOf(blobs, node)))
    process.stdout.write(bytesOf({ type: Reflect.get(TYPES, kind), mode, records, content }))
  }
  process.stdout.write(TAR_END)
}

/** `restore` writes the contents first, and the owners, modes and times at the end. It syncs nothing, and goes on after an error. */
export async function restore(run: Run): Promise<void> {
  const { process, flags } = run
  const { blobs, nodes: all } = await open(run)
  const [[target = ''] = [], [pattern = '/**'] = []] = [flags.target, flags.include]
  const nodes = all.filter(({ path }) => expressionOf(pattern.slice(1))?.test(path))
  const unknown = nodes.flatMap(({ content }) => content).find((id) => !blobs.has(id))
  if (unknown !== undefined) throw new Failure(`Unknown blob ${unknown}`)
  let errors = 0
  const attempt = (node: TreeNode, work: (path: string) => unknown): Promise<unknown> => {
    const path = join(target, node.path)
    return Promise.try(work, path).catch((error) => {
      const reason = error instanceof Failure ? error.message : `${error.syscall} ${path}: ${reasonOf(error)}`
      warn(process, `ignoring error for ${node.path}: ${reason}`)
      errors++
    })
  }
  const firstPaths = new Map<string, string>()
  for (const node of nodes)
    await attempt(node, async (path) => {
      await fs.mkdir(node.kind === 'directory' ? path : dirname(path), { recursive: true, mode: 0o700 })
      const first = firstPaths.getOrInsert(node.inode, path)
      if (node.kind === 'link') await fs.symlink(node.target, path)
      else if (node.kind === 'file' && first !== path) await fs.link(first, path)
      else if (node.kind === 'file') await fs.writeFile(path, contentOf(blobs, node), { mode: 0o600 })
    })
  for (const node of nodes.toReversed())
    await attempt(node, (path) => {
      const { mode, uid, gid, modifiedMs, attributes } = node
      const inode = process.files.find(path, 'lchown', false)
      process.files.change(inode, { mode, uid, gid, modifiedMs, attributes }, 'lchown', path)
    })
  if (errors > 0) throw new Failure(`Fatal: There were ${errors} errors`)
  // The simulated disk returns what was written, so the comparison only takes its time.
  if (flags.verify) await sleep(nodes.reduce((sum, { size }) => sum + size, 0) / BYTES_PER_MS)
}

/** Reads the snapshot that the first word names. */
async function open(run: Run): Promise<{ blobs: Blobs; nodes: readonly TreeNode[] }> {
  const [word = ''] = run.words
  const snapshot = await findSnapshot(run, word)
  if (typeof snapshot === 'string') throw new Failure(`invalid id "${word}": ${snapshot}`)
  const blobs = await Blobs.load(run.repository)
  return { blobs, nodes: await nodesOf(blobs, snapshot) }
}

async function* contentOf(blobs: Blobs, { content }: TreeNode): AsyncGenerator<Buffer> {
  for (const id of content) {
    const bytes = await blobs.read(id)
    await sleep(bytes.length / BYTES_PER_MS)
    yield bytes
  }
}

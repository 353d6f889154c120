/* The programs of GNU coreutils that work on files, each in the forms that the product uses. */

import fs from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { BLOCK_BYTES, blocksOf, type Inode } from '../../kernel/file-system.ts'
import type { Host } from '../../kernel/host.ts'
import type { Process } from '../../kernel/process.ts'
import { complain } from './complaints.ts'

const SYNC_MS = 5

/** Works on the arguments that follow the options, and answers whether all went well. */
type Form = (process: Process, paths: readonly string[]) => Promise<boolean>

/** Does the work for each path, also after a failure. */
function forEach(verb: string, work: (process: Process, path: string) => unknown): Form {
  return async (process, paths) => {
    let isWell = true
    for (const path of paths)
      await Promise.try(work, process, path).catch((error) => {
        if (verb !== '') complain(process, `${verb} '${path}'`, error)
        isWell = false
      })
    return isWell
  }
}

/** With `c` it adds the total, and with `x` it leaves other file systems out. */
const diskUsage =
  (option: 'c' | 'x'): Form =>
  async (process, paths) => {
    const counted = new Set<Inode>()
    const bytesAt = (path: string, parent?: Inode): number => {
      const inode = process.files.find(path, 'lstat', false)
      const isElsewhere = parent !== undefined && parent.fileSystem !== inode.fileSystem
      if (counted.has(inode) || (option === 'x' && isElsewhere)) return 0
      counted.add(inode)
      if (inode.kind !== 'directory') return blocksOf(inode.size)
      return process.files
        .list(path)
        .reduce((sum, [name]) => sum + bytesAt(join(path, name), inode), BLOCK_BYTES)
    }
    let total = 0
    const isWell = await forEach('cannot access', (_, path) => {
      if (counted.has(process.files.find(path, 'lstat', false))) return
      const bytes = bytesAt(path)
      total += bytes
      process.stdout.write(`${bytes / 1024}\t${path}\n`)
    })(process, paths)
    if (option === 'c') process.stdout.write(`${total / 1024}\ttotal\n`)
    return isWell
  }

/** @param copies the paths of the copies so far, by their originals, so that hard links stay such */
async function copyAll(
  process: Process,
  from: string,
  to: string,
  copies: Map<Inode, string>,
): Promise<void> {
  const { files } = process
  const original = files.find(from, 'lstat', false)
  const { kind, mode, uid, gid, modifiedMs, attributes, target } = original
  if (kind === 'directory') {
    await fs.mkdir(to, { recursive: true })
    for (const [name] of files.list(from)) await copyAll(process, join(from, name), join(to, name), copies)
  } else {
    await fs.rm(to, { force: true })
    const first = copies.getOrInsert(original, to)
    if (first !== to) await fs.link(first, to)
    else if (kind === 'file') await fs.copyFile(from, to)
    else files.create(to, kind, mode, 'mknod').target = target
  }
  files.change(files.find(to, 'lstat', false), { mode, uid, gid, modifiedMs, attributes }, 'chown', to)
}

/** One entry at a time, so that a fault can strike in between. */
async function removeAll(path: string): Promise<void> {
  for (const entry of await fs.readdir(path, { withFileTypes: true }))
    await (entry.isDirectory() ? removeAll : fs.unlink)(join(path, entry.name))
  await fs.rmdir(path)
}

/** Follows the links in a path as far as it exists. */
async function guessedPath(path: string): Promise<string> {
  return await fs.realpath(path).catch(async ({ code }) => {
    const folder = await guessedPath(dirname(path))
    const last = join(folder, basename(path))
    const target = code === 'ELOOP' ? null : await fs.readlink(last).catch(() => null)
    return target === null ? last : guessedPath(resolve(folder, target))
  })
}

const syncEach = forEach('error opening', async ({ files }, path) => {
  const { fileSystem } = files.find(path, 'open')
  await sleep(SYNC_MS)
  fileSystem.sync()
})

/** By the name of the program and its options. */
const FORMS: Readonly<Record<string, Form>> = {
  'cp --archive --no-target-directory': (process, [from = '', to = '']) =>
    forEach('cannot copy', () => copyAll(process, from, to, new Map()))(process, [from]),
  'cp --attributes-only --preserve=mode,xattr': (process, [from = '', to = '']) =>
    forEach('cannot stat', ({ files }) => {
      const { mode, attributes } = files.find(from, 'stat')
      files.change(files.find(to, 'stat'), { mode, attributes }, 'chmod', to)
    })(process, [from]),
  'du -skc': diskUsage('c'),
  'du -skx': diskUsage('x'),
  'realpath -e -qz --': forEach('', async ({ stdout }, path) => stdout.write(`${await fs.realpath(path)}\0`)),
  'realpath -m -qz --': forEach('', async ({ stdout }, path) => stdout.write(`${await guessedPath(path)}\0`)),
  'rm -rf --': forEach('cannot remove', async (_, path) => {
    const stats = await fs.lstat(path).catch(() => null)
    await (stats?.isDirectory() ? removeAll(path) : fs.rm(path, { force: true }))
  }),
  'stat -f -c %i': forEach('cannot read file system information for', ({ files, host, stdout }, path) => {
    const { device } = files.find(path, 'statfs').fileSystem
    stdout.write(`${host.readFile('/etc/machine-id').slice(0, 12)}${device.toString(16).padStart(4, '0')}\n`)
  }),
  'sync --file-system': syncEach,
  'sync -f': syncEach,
  async sync({ host }, paths) {
    if (paths.length > 0) host.world.refuse(`sync ${paths}`)
    await sleep(SYNC_MS)
    for (const { root } of [host.disk, ...host.mounted.values()]) root.fileSystem.sync()
    return true
  },
}

/** Installs `cp`, `du`, `realpath`, `rm`, `stat` and `sync`. */
export function installFileTools(host: Host): void {
  for (const name of new Set(Object.keys(FORMS).map((form) => form.split(' ')[0])))
    host.install(`/usr/bin/${name}`, async (args, process) => {
      const line = [name, ...args].join(' ')
      const [form, run] =
        Object.entries(FORMS).find(([each]) => `${line} `.startsWith(`${each} `)) ?? host.world.refuse(line)
      return (await run(process, args.slice(form.split(' ').length - 1))) ? 0 : 1
    })
}

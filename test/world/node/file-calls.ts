/* The synchronous functions of `node:fs`, without the suffix. `fs.ts` derives the two asynchronous forms from them. */

import { constants } from 'node:fs'
import { dirname, join, matchesGlob, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BLOCK_BYTES, type Inode } from '../kernel/file-system.ts'
import type { Files } from '../kernel/files.ts'
import type { Process } from '../kernel/process.ts'
import { fileError } from '../kernel/system-error.ts'
import { Dirent, Stats } from './stats.ts'

const { O_APPEND, O_CREAT, O_EXCL, O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY, COPYFILE_EXCL } = constants
const MAGIC = { ext4: 0xef53, tmpfs: 0x01021994, btrfs: 0x9123683e, nfs4: 0x6969 }

export type Path = string | Buffer | URL
/** A path, a descriptor, or a `FileHandle`. */
type File = Path | number | { readonly fd: number }
type Time = number | Date
interface Options {
  readonly encoding?: BufferEncoding | 'buffer' | null
  readonly flag?: string | number
  readonly mode?: number
  readonly flush?: boolean
  readonly recursive?: boolean
  readonly force?: boolean
  readonly bigint?: boolean
  readonly throwIfNoEntry?: boolean
  readonly withFileTypes?: boolean
}
type Given = Options | BufferEncoding | null | undefined

export function textOf(path: Path): string {
  return path instanceof URL ? fileURLToPath(path) : path.toString()
}

function optionsOf(given: Given): Options {
  return typeof given === 'string' ? { encoding: given } : (given ?? {})
}

function encoded(text: string, given: Given): string | Buffer {
  const { encoding } = optionsOf(given)
  return encoding === 'buffer' ? Buffer.from(text) : encoding ? Buffer.from(text).toString(encoding) : text
}

function bytesOf(data: string | ArrayBufferView, encoding?: Options['encoding']): Uint8Array {
  if (typeof data === 'string') return Buffer.from(data, (encoding ?? 'utf8') as BufferEncoding)
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength)
}

function flagsOf(flag: string | number): number {
  if (typeof flag === 'number') return flag
  const creation = flag.includes('w') ? O_CREAT | O_TRUNC : flag.includes('a') ? O_CREAT | O_APPEND : 0
  const access = flag.includes('+') ? O_RDWR : creation === 0 ? O_RDONLY : O_WRONLY
  return creation | access | (flag.includes('x') ? O_EXCL : 0)
}

function positionOf(position: unknown): number | null {
  return (typeof position === 'number' || typeof position === 'bigint') && position >= 0
    ? Number(position)
    : null
}

function withDescriptor<T>(
  files: Files,
  file: File,
  flag: string | number,
  mode: number,
  use: (fd: number) => T,
): T {
  if (typeof file === 'number') return use(file)
  if (typeof file === 'object' && 'fd' in file) return use(file.fd)
  const descriptor = files.open(textOf(file), flagsOf(flag), mode)
  try {
    return use(descriptor)
  } finally {
    files.close(descriptor)
  }
}

function unlessMissing<T>(call: () => T, codes = ['ENOENT', 'ENOTDIR']): T | undefined {
  try {
    return call()
  } catch (error) {
    if (codes.includes((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}

function statsAt(files: Files, path: Path, syscall: 'stat' | 'lstat', options?: Options): Stats | undefined {
  const call = (): Stats => new Stats(files.find(textOf(path), syscall, syscall === 'stat'), options?.bigint)
  return options?.throwIfNoEntry === false ? unlessMissing(call) : call()
}

function writeFile({ files }: Process, file: File, data: string | ArrayBufferView, given?: Given): void {
  const { flag = 'w', mode = 0o666, encoding, flush } = optionsOf(given)
  withDescriptor(files, file, flag, mode, (descriptor) => {
    files.write(descriptor, bytesOf(data, encoding), null)
    if (flush) sync(files, descriptor)
  })
}

function sync(files: Files, descriptor: number): void {
  const { inode } = files.opened(descriptor, 'fsync')
  inode.fileSystem.sync(inode)
}

/** Returns the first folder that it has made. */
function makeAll(files: Files, path: string, mode: number): string | undefined {
  const found = unlessMissing(() => files.find(path, 'mkdir'), ['ENOENT'])
  if (found?.kind === 'directory') return undefined
  const first = found === undefined ? makeAll(files, dirname(path), mode) : undefined
  files.create(path, 'directory', mode, 'mkdir')
  return first ?? path
}

function removeAll(files: Files, path: string): void {
  const isDirectory = files.find(path, 'lstat', false).kind === 'directory'
  if (isDirectory) for (const [name] of files.list(path)) removeAll(files, join(path, name))
  files.remove(path, isDirectory ? 'rmdir' : 'unlink')
}

function* entriesBelow(files: Files, folder: string, isRecursive?: boolean): Iterable<Dirent> {
  const entries = files.list(folder)
  for (const [name, inode] of entries) yield new Dirent(inode, name, folder)
  for (const [name, { kind }] of isRecursive ? entries : [])
    if (kind === 'directory') yield* entriesBelow(files, join(folder, name), true)
}

/** The paths below `path` that the segments of a pattern match. */
function* matches(
  files: Files,
  cwd: string,
  path: string,
  [segment, ...rest]: readonly string[],
): Iterable<string> {
  const absolute = resolve(cwd, path)
  if (segment === undefined)
    return yield* unlessMissing(() => files.find(absolute, 'lstat', false)) ? [path] : []
  if (!/[*?[{]/.test(segment)) return yield* matches(files, cwd, join(path, segment || '/'), rest)
  if (segment === '**') yield* matches(files, cwd, path, rest)
  for (const [name, { kind }] of unlessMissing(() => files.list(absolute), ['ENOENT', 'ENOTDIR', 'EACCES']) ??
    []) {
    if (segment === '**' && kind === 'directory')
      yield* matches(files, cwd, join(path, name), [segment, ...rest])
    else if (segment !== '**' && matchesGlob(name, segment))
      yield* matches(files, cwd, join(path, name), rest)
  }
}

/** The calls that change an inode, in their forms for a path, for a link itself and for a descriptor. */
function changes<Values extends unknown[]>(
  name: string,
  fields: (inode: Inode, ...values: Values) => Partial<Inode>,
) {
  const atPath =
    (follows: boolean) =>
    ({ files }: Process, path: Path, ...values: Values): void => {
      const inode = files.find(textOf(path), name, follows)
      files.change(inode, fields(inode, ...values), name, textOf(path))
    }
  const opened = ({ files }: Process, descriptor: number, ...values: Values): void => {
    const { inode } = files.opened(descriptor, `f${name}`)
    files.change(inode, fields(inode, ...values), `f${name}`)
  }
  return {
    [name]: atPath(true),
    ...(name !== 'chmod' && { [`l${name}`]: atPath(false) }),
    [`f${name}`]: opened,
  }
}

const msOf = (time: Time): number => (typeof time === 'number' ? time * 1000 : time.getTime())

export const FILE_CALLS = {
  access: ({ files }: Process, path: Path, rights = 0) => files.access(textOf(path), rights),
  stat: ({ files }: Process, path: Path, options?: Options) => statsAt(files, path, 'stat', options),
  lstat: ({ files }: Process, path: Path, options?: Options) => statsAt(files, path, 'lstat', options),
  fstat: ({ files }: Process, fd: number, options?: Options) =>
    new Stats(files.opened(fd, 'fstat').inode, options?.bigint),
  statfs({ files }: Process, path: Path) {
    const { type, bytesMax, freeBytes } = files.find(textOf(path), 'statfs').fileSystem
    const [blocks, free] = [bytesMax, freeBytes].map((bytes) => Math.floor(bytes / BLOCK_BYTES))
    return {
      type: MAGIC[type],
      bsize: BLOCK_BYTES,
      frsize: BLOCK_BYTES,
      blocks,
      bfree: free,
      bavail: free,
      files: 2 ** 22,
      ffree: 2 ** 21,
    }
  },
  realpath: ({ files }: Process, path: Path, given?: Given) => encoded(files.realPath(textOf(path)), given),
  readlink({ files }: Process, path: Path, given?: Given) {
    const { kind, target } = files.find(textOf(path), 'readlink', false)
    if (kind !== 'link') throw fileError('EINVAL', 'readlink', textOf(path))
    return encoded(target, given)
  },
  readdir({ files }: Process, path: Path, given?: Given) {
    const { recursive, withFileTypes } = optionsOf(given)
    const top = textOf(path)
    return [...entriesBelow(files, top, recursive)].map((entry) =>
      withFileTypes
        ? Object.assign(entry, { name: encoded(entry.name, given) })
        : encoded(join(entry.parentPath.slice(top.length), entry.name).replace(/^\//, ''), given),
    )
  },
  glob({ files, host }: Process, patterns: string | readonly string[], { cwd = files.cwd, ...others } = {}) {
    if (Object.keys(others).length > 0) host.world.refuse(`fs.glob with ${Object.keys(others)}`)
    return [
      ...new Set([patterns].flat().flatMap((pattern) => [...matches(files, cwd, '', pattern.split('/'))])),
    ]
  },
  mkdir({ files }: Process, path: Path, given?: Options | number) {
    const { mode = 0o777, recursive } =
      typeof given === 'number' ? { mode: given, recursive: false } : (given ?? {})
    return recursive
      ? makeAll(files, textOf(path), mode)
      : void files.create(textOf(path), 'directory', mode, 'mkdir')
  },
  mkdtemp(process: Process, prefix: string) {
    const path = prefix + process.randomBytes(3).toString('hex')
    process.files.create(path, 'directory', 0o700, 'mkdtemp')
    return path
  },
  symlink({ files }: Process, target: Path, path: Path) {
    files.create(textOf(path), 'link', 0o777, 'symlink').target = textOf(target)
  },
  link: ({ files }: Process, existing: Path, path: Path) => files.link(textOf(existing), textOf(path)),
  rename: ({ files }: Process, from: Path, to: Path) => files.rename(textOf(from), textOf(to)),
  unlink: ({ files }: Process, path: Path) => files.remove(textOf(path), 'unlink'),
  rmdir: ({ files }: Process, path: Path) => files.remove(textOf(path), 'rmdir'),
  rm({ files }: Process, path: Path, { force, recursive }: Options = {}) {
    const found = unlessMissing(() => files.find(textOf(path), 'lstat', false), force ? ['ENOENT'] : [])
    if (found?.kind === 'directory' && !recursive)
      throw Object.assign(new Error(`Path is a directory: rm returned EISDIR (is a directory) ${path}`), {
        code: 'ERR_FS_EISDIR',
      })
    if (found !== undefined) removeAll(files, textOf(path))
  },
  open: ({ files }: Process, path: Path, flag?: string | number, mode?: number) =>
    files.open(textOf(path), flagsOf(flag ?? 'r'), mode ?? 0o666),
  close: ({ files }: Process, fd: number) => files.close(fd),
  read(
    { files }: Process,
    fd: number,
    into: ArrayBufferView,
    offset?: number | object,
    length?: number,
    position?: number,
  ) {
    const given =
      typeof offset === 'object' ? (offset as Record<string, number>) : { offset, length, position }
    const start = given.offset ?? 0
    return files
      .read(fd, given.length ?? into.byteLength - start, positionOf(given.position))
      .copy(bytesOf(into), start)
  },
  write(
    { files }: Process,
    fd: number,
    data: string | ArrayBufferView,
    offset?: number,
    length?: number,
    position?: number,
  ) {
    const isText = typeof data === 'string'
    const bytes = isText
      ? bytesOf(data)
      : bytesOf(data)
          .subarray(offset ?? 0)
          .subarray(0, length ?? undefined)
    files.write(fd, bytes, positionOf(isText ? offset : position))
    return bytes.length
  },
  writev({ files }: Process, fd: number, parts: readonly Uint8Array[], position?: number) {
    const bytes = Buffer.concat(parts)
    files.write(fd, bytes, positionOf(position))
    return bytes.length
  },
  fsync: ({ files }: Process, fd: number) => sync(files, fd),
  fdatasync: ({ files }: Process, fd: number) => sync(files, fd),
  ftruncate: ({ files }: Process, fd: number, size = 0) => files.truncate(fd, size),
  truncate: ({ files }: Process, path: Path, size = 0) =>
    withDescriptor(files, path, 'r+', 0, (fd) => files.truncate(fd, size)),
  readFile({ files }: Process, file: File, given?: Given) {
    const { flag = 'r', encoding } = optionsOf(given)
    const bytes = withDescriptor(files, file, flag, 0o666, (fd) => files.read(fd, 2 ** 31, null))
    return encoding && encoding !== 'buffer' ? bytes.toString(encoding) : bytes
  },
  writeFile,
  appendFile: (process: Process, file: File, data: string | ArrayBufferView, given?: Given) =>
    writeFile(process, file, data, { flag: 'a', ...optionsOf(given) }),
  copyFile(process: Process, from: Path, to: Path, how = 0) {
    const { files } = process
    const bytes = withDescriptor(files, from, 'r', 0, (fd) => files.read(fd, 2 ** 31, null))
    const { mode, program } = files.find(textOf(from), 'copyfile')
    writeFile(process, to, bytes, { flag: (how & COPYFILE_EXCL) === 0 ? 'w' : 'wx' })
    Object.assign(files.find(textOf(to), 'copyfile'), { mode, program })
  },
  ...changes('chmod', (_, mode: number) => ({ mode: mode & 0o7777 })),
  ...changes('chown', (inode, uid: number, gid: number) => ({
    uid: uid < 0 ? inode.uid : uid,
    gid: gid < 0 ? inode.gid : gid,
  })),
  ...changes('utimes', (_, accessed: Time, modified: Time) => ({
    accessedMs: msOf(accessed),
    modifiedMs: msOf(modified),
  })),
}

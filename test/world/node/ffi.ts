import { constants as fileConstants } from 'node:fs'
import { constants } from 'node:os'
import type { Inode } from '../kernel/file-system.ts'
import type { Process } from '../kernel/process.ts'
import { fileError } from '../kernel/system-error.ts'
import { type Replacement, refusals, replace } from './replace.ts'

const SEEK_HOLE = 4
const F_SETPIPE_SZ = 1031
const ERRNO = Symbol('errno')

/** The text of a C string. */
function textOf(string: Buffer, encoding: BufferEncoding): string {
  return string.toString(encoding, 0, string.length - 1)
}

function inodeAt({ files }: Process, path: Buffer): Inode {
  return files.find(textOf(path, 'utf8'), 'lstat', false)
}

/** Makes a call as C does: an error is stored in `errno`, and `failure` is returned. */
function orElse(failure: number | bigint, call: Replacement): Replacement {
  return (process, ...args) => {
    try {
      return Reflect.apply(call, undefined, [process, ...args])
    } catch (error) {
      process.globals.set(ERRNO, Reflect.get(constants.errno, (error as NodeJS.ErrnoException).code ?? ''))
      return failure
    }
  }
}

function change(process: Process, path: Buffer, fields: (inode: Inode) => Partial<Inode>): 0 {
  const inode = inodeAt(process, path)
  process.files.change(inode, fields(inode), 'change')
  return 0
}

/** A pipe is a file without a name. It suits only a reader that begins when the writer is done. */
function openPipe({ files }: Process, ends: Buffer): 0 {
  const path = '/dev/pipe'
  ends.writeInt32LE(files.open(path, fileConstants.O_CREAT | fileConstants.O_WRONLY, 0o600), 4)
  ends.writeInt32LE(files.open(path, fileConstants.O_RDONLY, 0), 0)
  files.remove(path, 'unlink')
  return 0
}

/** The functions of the C library that the world has. */
const LIBC: Readonly<Record<string, Replacement>> = {
  __errno_location: () => 0n,
  open: orElse(-1, ({ files }, path: Buffer, flags: number) => files.open(textOf(path, 'utf8'), flags, 0)),
  close: orElse(-1, ({ files }, descriptor: number) => files.close(descriptor) ?? 0),
  syncfs: ({ files }, descriptor: number) => files.opened(descriptor, 'syncfs').inode.fileSystem.sync() ?? 0,
  ioctl: orElse(-1, (process, descriptor: number, request: bigint, argument: Buffer) => {
    const file = process.files.opened(descriptor, 'ioctl')
    return file.inode.fileSystem.control(process, file, Number(request), argument) ?? 0
  }),
  pipe2: openPipe,
  fcntl: ({ host }, _descriptor: number, command: number, bytes: number) =>
    command === F_SETPIPE_SZ ? bytes : host.world.refuse(`fcntl with ${command}`),
  llistxattr: orElse(-1n, (process, path: Buffer, into: Buffer) => {
    const names = Object.keys(inodeAt(process, path).attributes)
    return BigInt(into.write(names.map((name) => `${name}\0`).join(''), 'latin1'))
  }),
  lgetxattr: orElse(-1n, (process, path: Buffer, name: Buffer, into: Buffer) => {
    const value = inodeAt(process, path).attributes[textOf(name, 'latin1')]
    if (value === undefined) throw fileError('ENODATA', 'lgetxattr')
    return BigInt(into.write(value, 'latin1'))
  }),
  lsetxattr: orElse(-1, (process, path: Buffer, name: Buffer, value: Buffer, length: bigint) =>
    change(process, path, ({ attributes }) => ({
      attributes: { ...attributes, [textOf(name, 'latin1')]: value.toString('latin1', 0, Number(length)) },
    })),
  ),
  lremovexattr: orElse(-1, (process, path: Buffer, name: Buffer) =>
    change(process, path, ({ attributes: { [textOf(name, 'latin1')]: _, ...attributes } }) => ({
      attributes,
    })),
  ),
  utimensat: orElse(-1, (process, _folder: number, path: Buffer, times: Buffer) => {
    const modifiedMs = Number(times.readBigInt64LE(16)) * 1000 + Number(times.readBigInt64LE(24)) / 1e6
    return change(process, path, () => ({ modifiedMs }))
  }),
  // No file has a hole but the one at its end.
  lseek: ({ files, host }, descriptor: number, _offset: bigint, whence: number) =>
    whence === SEEK_HOLE
      ? BigInt(files.opened(descriptor, 'lseek').inode.size)
      : host.world.refuse(`lseek with ${whence}`),
}

/** Lets the processes of a world reach the simulated kernel through `node:ffi`. The real module warns, so it is loaded only if needed. */
export function replaceForeignCalls(): void {
  const { getBuiltinModule } = process
  const simulated = (real: typeof import('node:ffi')): object => {
    const dlopen = (...args: Parameters<typeof real.dlopen>): object => {
      const functions = { ...real.dlopen(...args).functions }
      const known = Object.entries(LIBC).filter(([name]) => name in functions)
      replace(functions, { ...refusals(functions, 'libc', []), ...Object.fromEntries(known) })
      return { functions }
    }
    const ffi = { ...real, dlopen }
    replace(ffi, { getInt32: ({ globals }) => globals.get(ERRNO) })
    return ffi
  }
  process.getBuiltinModule = (id: string) =>
    id === 'node:ffi' ? simulated(getBuiltinModule(id)) : getBuiltinModule(id)
}

import { EventEmitter } from 'node:events'
import fs from 'node:fs'
import { join } from 'node:path'
import { outside, type Process } from '../kernel/process.ts'
import { FILE_CALLS, type Path, textOf } from './file-calls.ts'
import { type Replacement, refusals, replace } from './replace.ts'

/** Libraries load their own files late, so every host can read the checkout. */
const CHECKOUT = join(import.meta.dirname, '../../../')
/** How long a call takes at most. Calls that run side by side end in any order, as they do in Node's threads. */
const CALL_MS = { sync: 2, other: 0.1 }

type Call = (process: Process, ...args: unknown[]) => unknown
const CALLS = FILE_CALLS as unknown as Readonly<Record<string, Call>>
/** The calls that a `FileHandle` has, by the name of its method. */
const METHODS = {
  ...{ stat: 'fstat', sync: 'fsync', datasync: 'fdatasync', truncate: 'ftruncate' },
  ...{ chmod: 'fchmod', chown: 'fchown', utimes: 'futimes', readFile: 'readFile' },
}

/** Makes a call when the disk gets to it. A process that is killed before that never makes it. */
function later(process: Process, name: string, ...args: unknown[]): Promise<unknown> {
  const { signal } = (args.at(-1) ?? {}) as { signal?: AbortSignal }
  return new Promise((resolve) => {
    const delayMs =
      (0.2 + 0.8 * process.host.world.random()) * (name.endsWith('sync') ? CALL_MS.sync : CALL_MS.other)
    process.after(delayMs, () =>
      resolve(
        Promise.try(() => {
          signal?.throwIfAborted()
          return CALLS[name]?.(process, ...args)
        }),
      ),
    )
  })
}

/** `writeFile` and `appendFile` of `fs/promises` also take a stream. */
async function writeAll(
  process: Process,
  flag: string,
  file: unknown,
  data: unknown,
  given?: object | string,
): Promise<void> {
  const options = { flag, mode: 0o666, ...(typeof given === 'string' ? { encoding: given } : given) }
  if (typeof data === 'string' || ArrayBuffer.isView(data))
    return void (await later(process, 'writeFile', file, data, options))
  const isOpen = typeof file === 'object' && 'fd' in (file as object)
  await using own = isOpen ? null : await open(process, file, options.flag, options.mode)
  for await (const chunk of data as AsyncIterable<unknown>)
    await later(process, 'writeFile', own ?? file, chunk, options)
}

async function open(process: Process, ...args: unknown[]): Promise<AsyncDisposable> {
  const fd = (await later(process, 'open', ...args)) as number
  const call = (name: string, ...rest: unknown[]): Promise<unknown> => later(process, name, fd, ...rest)
  let closed: Promise<unknown> | undefined
  const close = async (): Promise<void> => {
    closed ??= call('close')
    await closed
  }
  const streamed = (options?: object): object => ({
    ...{ fd, ...options },
    fs: { ...fs, close: (_: number, done: () => void) => close().then(() => done(), done) },
  })
  const handle = {
    ...Object.fromEntries(Object.entries(METHODS).map(([method, name]) => [method, call.bind(null, name)])),
    ...{ fd, close, [Symbol.asyncDispose]: close },
    async read(first: Buffer | { buffer?: Buffer } = {}, ...rest: unknown[]) {
      const buffer = ArrayBuffer.isView(first) ? first : (first.buffer ?? Buffer.alloc(16_384))
      return { buffer, bytesRead: await call('read', buffer, ...(buffer === first ? rest : [first])) }
    },
    write: async (buffer: unknown, ...rest: unknown[]) => ({
      buffer,
      bytesWritten: await call('write', buffer, ...rest),
    }),
    writev: async (buffers: unknown, at?: number) => ({
      buffers,
      bytesWritten: await call('writev', buffers, at),
    }),
    writeFile: (data: unknown, options?: object): Promise<void> =>
      writeAll(process, 'w', handle, data, options),
    appendFile: (data: unknown, options?: object): Promise<void> =>
      writeAll(process, 'a', handle, data, options),
    createReadStream: (options?: object) => fs.createReadStream('', streamed(options)),
    createWriteStream: (options?: object) => fs.createWriteStream('', streamed(options)),
  }
  return handle
}

async function openDirectory(process: Process, path: Path, options?: object): Promise<object> {
  const entries = (await later(process, 'readdir', path, { ...options, withFileTypes: true })) as unknown[]
  const close = async (): Promise<void> => {}
  return {
    ...{ path, close, [Symbol.asyncDispose]: close },
    read: async () => entries.shift() ?? null,
    async *[Symbol.asyncIterator]() {
      yield* entries
    },
  }
}

/** `cp` of `fs/promises`, for folders and plain files. */
async function copyTree(process: Process, from: string, to: string, options: fs.CopyOptions): Promise<void> {
  // Without links, `dereference` changes nothing.
  const { recursive, filter = () => true, dereference: _, ...others } = options
  const found = await fs.promises.lstat(from)
  if (!recursive || Object.keys(others).length > 0 || found.isSymbolicLink())
    process.host.world.refuse('this form of fs.promises.cp')
  if (!(await filter(from, to))) return
  if (!found.isDirectory()) return await fs.promises.copyFile(from, to)
  await fs.promises.mkdir(to, { recursive: true, mode: found.mode })
  for (const name of await fs.promises.readdir(from))
    await copyTree(process, `${from}/${name}`, `${to}/${name}`, options)
}

function watch(process: Process, path: Path, ...rest: unknown[]): EventEmitter {
  const { recursive, signal } = (rest[0] ?? {}) as fs.WatchOptions
  if (recursive) process.host.world.refuse('a recursive fs.watch')
  const { watchers } = process.files.find(textOf(path), 'watch')
  const tell = (change: string, name: string): unknown =>
    process.after(CALL_MS.other, () => watchers.has(tell) && watcher.emit('change', change, name))
  const close = (): void => {
    watchers.delete(tell)
    process.atEnd.delete(close)
  }
  const watcher: EventEmitter = Object.assign(new EventEmitter(), {
    close,
    ref: () => watcher,
    unref: () => watcher,
  })
  watchers.add(tell)
  process.atEnd.add(close)
  signal?.addEventListener('abort', close)
  const listener = rest.find((each) => typeof each === 'function')
  return listener === undefined ? watcher : watcher.on('change', listener as () => void)
}

function withCallback(name: string): Replacement {
  return (process, ...args: unknown[]) => {
    const done =
      typeof args.at(-1) === 'function' ? (args.pop() as (...results: unknown[]) => void) : () => {}
    later(process, name, ...args).then(
      (result) => done(null, result, ...(/^(read|writev?)$/.test(name) ? [args[1]] : [])),
      done,
    )
  }
}

/** Lets a synchronous call reach the real checkout. */
function orCheckout(name: string, call: Call): Replacement {
  const real = Reflect.get(fs, name) as (...args: unknown[]) => unknown
  if (!/^(readFile|l?stat|realpath|exists|readdir)Sync$/.test(name)) return call
  return (process, path: Path, ...rest: unknown[]) =>
    textOf(path).startsWith(CHECKOUT) ? outside(() => real(path, ...rest)) : call(process, path, ...rest)
}

/** Gives the processes of a world the files of their host. Node's file streams build on the functions with callbacks. */
export function replaceFiles(): void {
  const names = Object.keys(CALLS)
  const exists: Call = (process, path) => {
    try {
      return FILE_CALLS.access(process, path as Path) === undefined
    } catch {
      return false
    }
  }
  const calls: Record<string, Replacement> = {
    existsSync: orCheckout('existsSync', exists),
    watch,
    opendirSync(process, path: Path) {
      const entries = CALLS.readdir?.(process, path, { withFileTypes: true }) as unknown[]
      return { path, readSync: () => entries.shift() ?? null, closeSync() {} }
    },
    mkdtempDisposableSync(process, prefix: string) {
      const path = FILE_CALLS.mkdtemp(process, prefix)
      const remove = (): void => FILE_CALLS.rm(process, path, { recursive: true, force: true })
      return { path, remove, [Symbol.dispose]: remove }
    },
  }
  for (const name of names) {
    calls[`${name}Sync`] = orCheckout(`${name}Sync`, CALLS[name] as Call)
    calls[name] = withCallback(name)
  }
  const promised: Record<string, Replacement> = {
    ...Object.fromEntries(
      names
        .filter((name) => name in fs.promises)
        .map((name) => [name, (process: Process, ...args: unknown[]) => later(process, name, ...args)]),
    ),
    open,
    opendir: openDirectory,
    cp: copyTree,
    async *glob(process, ...args: unknown[]) {
      yield* (await later(process, 'glob', ...args)) as string[]
    },
    writeFile: (process, file, data, options) => writeAll(process, 'w', file, data, options),
    appendFile: (process, file, data, options) => writeAll(process, 'a', file, data, options),
  }
  replace(fs.realpathSync, { native: orCheckout('realpathSync', FILE_CALLS.realpath as Call) })
  replace(fs.realpath, { native: withCallback('realpath') })
  replace(fs, { ...refusals(fs, 'fs', ['createReadStream', 'createWriteStream']), ...calls })
  replace(fs.promises, { ...refusals(fs.promises, 'fs.promises', []), ...promised })
}

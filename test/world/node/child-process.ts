import childProcess, {
  type ExecFileOptions,
  type ExecFileSyncOptions,
  type SpawnOptions,
} from 'node:child_process'
import { EventEmitter } from 'node:events'
import { PassThrough, type Readable, Writable } from 'node:stream'
import { promisify } from 'node:util'
import type { Ending, Process } from '../kernel/process.ts'
import { refusals, replace } from './replace.ts'

type Output = string | Buffer
type Callback = (error: Error | null, stdout: Output, stderr: Output) => void

/** Carries a stream of one process into that of another, which gets each chunk in an event of its own. */
function carry(from: Readable, receiver: Process, to: Writable): void {
  from.on('data', (chunk: Buffer) => receiver.after(0, () => to.writable && to.write(chunk)))
}

/** A `ChildProcess` for a program of the simulated host. */
class Child extends EventEmitter {
  readonly stdin: Writable | null
  readonly stdout: PassThrough | null
  readonly stderr: PassThrough | null
  readonly pid: number | undefined
  exitCode: number | null = null
  signalCode: NodeJS.Signals | null = null
  killed = false
  readonly #process: Process | undefined

  constructor(parent: Process, argv: readonly string[], options: SpawnOptions) {
    super()
    const {
      stdio = 'pipe',
      env = parent.env,
      cwd = parent.files.cwd,
      timeout,
      signal,
      killSignal = 'SIGTERM',
    } = options
    const kinds = typeof stdio === 'string' ? [stdio, stdio, stdio] : stdio
    if (options.shell || kinds.length > 3 || kinds.some((kind) => typeof kind !== 'string'))
      parent.host.world.refuse(`a shell or a descriptor for ${argv[0]}`)
    const { files, stack } = parent
    let child: Process | undefined
    try {
      child = parent.host.spawn(argv, {
        env,
        cwd: String(cwd),
        user: files.user,
        mounts: files.mounts,
        stack,
      })
    } catch (error) {
      parent.after(0, () => {
        this.emit('error', error)
        this.#close({ code: -2, signal: null })
      })
    }
    this.#process = child
    this.pid = child?.pid
    const toChild = (run: (stdin: Writable) => unknown, done: () => void): void => {
      child?.after(0, () => run(child.stdin))
      done()
    }
    const input = new Writable({
      write: (chunk, _, done) => toChild((stdin) => stdin.write(chunk), done),
      final: (done) => toChild((stdin) => stdin.end(), done),
    })
    this.stdin = kinds[0] === 'pipe' ? input : null
    this.stdout = kinds[1] === 'pipe' ? new PassThrough() : null
    this.stderr = kinds[2] === 'pipe' ? new PassThrough() : null
    if (child === undefined) return
    const endInput = (): void =>
      toChild(
        (stdin) => stdin.end(),
        () => {},
      )
    if (this.stdin === null) endInput()
    parent.atEnd.add(endInput)
    for (const [index, name] of [
      [1, 'stdout'],
      [2, 'stderr'],
    ] as const) {
      const target = kinds[index] === 'inherit' ? parent[name] : this[name]
      if (target === null) child[name].resume()
      else carry(child[name], parent, target)
    }
    const end = (): unknown => this.kill(killSignal as NodeJS.Signals)
    const abort = (): void => {
      const error = new Error('The operation was aborted', { cause: signal?.reason })
      if (end()) this.emit('error', Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' }))
    }
    const limit = timeout ? parent.after(timeout, end) : { run: null }
    parent.after(0, () => (signal?.aborted ? abort() : this.emit('spawn')))
    signal?.addEventListener('abort', abort)
    void child.ended().then((ending) => {
      limit.run = null
      parent.atEnd.delete(endInput)
      signal?.removeEventListener('abort', abort)
      this.exitCode = ending.code
      this.signalCode = ending.signal
      // The last output may still be on its way.
      parent.after(0, () => {
        this.emit('exit', ending.code, ending.signal)
        this.#close(ending)
      })
    })
  }

  kill(signal: NodeJS.Signals = 'SIGTERM'): boolean {
    if (this.#process?.ending !== null) return false
    this.killed = true
    this.#process.kill(signal)
    return true
  }

  ref(): void {}

  unref(): void {}

  #close({ code, signal }: Ending): void {
    this.stdin?.destroy()
    for (const stream of [this.stdout, this.stderr]) stream?.end()
    setImmediate(() => this.emit('close', code, signal))
  }
}

function spawn(process: Process, program: string, ...rest: unknown[]): Child {
  const args = Array.isArray(rest[0]) ? (rest.shift() as string[]) : []
  return new Child(process, [program, ...args], (rest[0] ?? {}) as SpawnOptions)
}

function execFile(process: Process, program: string, ...rest: unknown[]): Child {
  const done = typeof rest.at(-1) === 'function' ? (rest.pop() as Callback) : () => {}
  const argv = [program, ...(Array.isArray(rest[0]) ? (rest.shift() as string[]) : [])]
  const options = (rest[0] ?? {}) as ExecFileOptions
  const child = new Child(process, argv, options)
  const chunks = [child.stdout, child.stderr].map((stream) => {
    const own: Buffer[] = []
    stream?.on('data', (chunk: Buffer) => own.push(chunk))
    return own
  })
  let failure: Error | null = null
  child.on('error', (error) => {
    failure ??= error
  })
  return child.once('close', (code: number | null, signal: string | null) => {
    const { encoding = 'utf8' } = options
    const [out = '', err = ''] = chunks.map((own) =>
      encoding === 'buffer' ? Buffer.concat(own) : Buffer.concat(own).toString(encoding as BufferEncoding),
    )
    const cmd = argv.join(' ')
    if (code !== 0)
      failure ??= Object.assign(new Error(`Command failed: ${cmd}\n${err}`), {
        code,
        signal,
        killed: child.killed,
      })
    done(failure && Object.assign(failure, { cmd }), out, err)
  })
}

function execFilePromise(...args: unknown[]): Promise<unknown> {
  const { promise, resolve, reject } = Promise.withResolvers()
  const done: Callback = (error, stdout, stderr) =>
    error === null ? resolve({ stdout, stderr }) : reject(Object.assign(error, { stdout, stderr }))
  return Object.assign(promise, { child: Reflect.apply(childProcess.execFile, undefined, [...args, done]) })
}

function execFileSync(
  process: Process,
  name: string,
  args: readonly string[],
  options: ExecFileSyncOptions,
): void {
  const { atOnce = process.host.world.refuse(`waiting for ${name}`) } =
    process.host.files.find(`/usr/bin/${name}`, 'spawn').program ?? {}
  atOnce(args, process, options)
}

/** Lets the processes of a world start the programs that are installed on their host. */
export function replacePrograms(): void {
  replace(childProcess, { ...refusals(childProcess, 'child_process', []), spawn, execFile, execFileSync })
  Object.defineProperty(childProcess.execFile, promisify.custom, { value: execFilePromise })
}

/* The part of a POSIX shell that people type: lists, pipes, redirections, jobs and traps, but no loops, functions or variables of its own. */

import { appendFileSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { PassThrough } from 'node:stream'
import { type Command, parse, type Redirection, type Script, type Statement, type Word } from 'unbash'
import type { Process } from '../../kernel/process.ts'
import { fileError } from '../../kernel/system-error.ts'
import { complain } from '../complaints.ts'
import { exitCodeOf } from '../docker/processes.ts'
import { BUILT_IN, Exit } from './built-in.ts'
import { fieldsOf, type Scope, unsplit } from './words.ts'

export const NOT_FOUND = 127
const NOT_REDIRECTED = 2
const FULL = '/dev/full'

/** Where a command reads and writes. */
export interface Streams {
  readonly input: PassThrough
  out(bytes: Buffer | string): void
  err(bytes: Buffer | string): void
}

/** One process of `sh`. Its variables are the `env` of that process. */
export class Interpreter {
  readonly process: Process
  /** The commands that `&` has started. */
  readonly jobs: Promise<number>[] = []
  /** The option `-e`. */
  endsAtError: boolean
  status = 0
  /** A trap waits for this command. */
  #foreground: Promise<number> | null = null
  readonly #streams: Streams

  constructor(process: Process, endsAtError: boolean) {
    this.process = process
    this.endsAtError = endsAtError
    this.#streams = streamsOf(process)
  }

  /** Runs a script to its end or its `exit`, and resolves with the exit code. */
  main(text: string): Promise<number> {
    return this.run(text, this.#streams).catch(codeOf)
  }

  /** Runs more code in this shell. @throws Exit */
  run(text: string, streams: Streams): Promise<number> {
    const script = parse(text)
    return script.errors?.length ? this.refuse(text) : this.#script(script, streams)
  }

  /** Runs code at each such signal: at once during `wait`, and else after the present command. */
  trap(signal: NodeJS.Signals, code: string): void {
    const { process } = this
    process.handlers.removeAllListeners(signal).on(signal, async () => {
      this.status = (await this.#foreground) ?? 128 + constants.signals[signal]
      await this.run(code, this.#streams).catch((error) => process.end({ code: codeOf(error), signal: null }))
    })
  }

  refuse(what: string): never {
    return this.process.host.world.refuse(`the shell code ${what}`)
  }

  async #script({ commands }: Script, streams: Streams): Promise<number> {
    for (const { command, background } of commands) {
      if (background)
        this.jobs.push(this.#node(command, { ...streams, input: new PassThrough().end() }, true))
      else if (command.type === 'AndOr') await this.#andOr(command, streams)
      else this.#conclude(await this.#node(command, streams))
    }
    return this.status
  }

  async #andOr(
    { commands, operators }: Statement['command'] & { type: 'AndOr' },
    streams: Streams,
  ): Promise<void> {
    for (const [at, command] of commands.entries()) {
      if (at > 0 && (operators[at - 1] === '&&') !== (this.status === 0)) continue
      this.status = await this.#node(command, streams)
      if (at === operators.length) this.#conclude(this.status)
    }
  }

  #conclude(status: number): void {
    this.status = status
    if (status !== 0 && this.endsAtError) throw new Exit(status)
  }

  /** The commands of a pipe run one after the other, so none may print without end. */
  async #node(node: Statement['command'], streams: Streams, isJob = false): Promise<number> {
    if (node.type === 'Command') return this.#command(node, streams, isJob)
    if (node.type !== 'Pipeline' || node.prefixes.length > 0) return this.refuse(`with ${node.type}`)
    let { input } = streams
    for (const command of node.commands.slice(0, -1)) {
      const pipe = new PassThrough()
      await this.#node(command, { ...streams, input, out: (bytes) => pipe.write(bytes) }).catch(codeOf)
      input = pipe.end()
    }
    return this.#node(node.commands.at(-1) as Command, { ...streams, input })
  }

  async #command(
    { name, args, prefix, redirects }: Command,
    given: Streams,
    isJob: boolean,
  ): Promise<number> {
    const scope = this.#scope(given)
    const argv: string[] = []
    for (const word of [name ?? this.refuse('with a variable of its own'), ...args])
      argv.push(...(await fieldsOf(word.type === 'Word' ? word : this.refuse(word.text), scope)))
    const env = { ...this.process.env }
    for (const each of prefix)
      if (each.type === 'Assignment') env[each.name] = await unsplit(each.value as Word, scope)
    let [streams, hasLostOutput] = [given, false]
    const onLoss = (): void => {
      hasLostOutput = true
    }
    // A program here writes to a pipe and cannot see the error of the file, so the shell fails in its place.
    const withLoss = (status = 0): number => status || Number(hasLostOutput)
    try {
      for (const each of redirects) streams = await this.#redirect(each, streams, scope, onLoss)
    } catch (error) {
      complain(this.process, 'cannot create a file', error)
      return NOT_REDIRECTED
    }
    const builtIn = BUILT_IN[argv[0] ?? '']
    if (builtIn !== undefined) return withLoss(await builtIn(argv.slice(1), streams, this))
    const ended = start(this.process, argv, streams, env).then(withLoss)
    if (isJob) return ended
    this.#foreground = ended
    return ended.finally(() => {
      this.#foreground = null
    })
  }

  /** @param onLoss is called when standard output does not fit into its file */
  async #redirect(
    redirection: Redirection,
    streams: Streams,
    scope: Scope,
    onLoss: () => void,
  ): Promise<Streams> {
    const { type, operator, descriptor } = redirection
    if (type !== 'Redirect' || !/^>[>&]?$/.test(operator)) return this.refuse(operator)
    const target = await unsplit(redirection.target as Word, scope)
    const name = descriptor?.type === 'FileDescriptor' && descriptor.value === 2 ? 'err' : 'out'
    if (operator === '>&') return { ...streams, [name]: target === '2' ? streams.err : streams.out }
    if (target === '/dev/null') return { ...streams, [name]: () => {} }
    const { process } = this
    const path = target.startsWith('/') ? target : `${process.files.cwd}/${target}`
    if (path !== FULL) writeFileSync(path, '', { flag: operator === '>' ? 'w' : 'a' })
    const append = (bytes: Buffer | string): void => {
      try {
        if (path === FULL) throw fileError('ENOSPC', 'write')
        appendFileSync(path, bytes)
      } catch (error) {
        complain(process, 'write error', error)
        if (name === 'out') onLoss()
      }
    }
    return { ...streams, [name]: append }
  }

  #scope(streams: Streams): Scope {
    return {
      variable: (name) => (name === '?' ? String(this.status) : this.process.env[name]),
      refuse: (what) => this.refuse(what),
      outputOf: async (script) => {
        let text = ''
        const out = (bytes: Buffer | string): void => {
          text += bytes
        }
        await this.#script(script, { ...streams, out }).catch(codeOf)
        return text
      },
    }
  }
}

/** Runs a program as a child of a process, and resolves with the exit code that a shell would report. */
export async function start(
  { host, files, stack, env: inherited }: Process,
  argv: readonly string[],
  { input, out, err }: Streams,
  env = inherited,
): Promise<number> {
  let child: Process
  try {
    child = host.spawn(argv, {
      env,
      cwd: files.cwd,
      user: files.user,
      mounts: files.mounts,
      stack,
      stdin: input,
    })
  } catch {
    // A missing program of the host is more probably one that the world lacks.
    if (files.mounts === host.mounts) host.world.refuse(`the program ${argv[0]}`)
    err(`sh: ${argv[0]}: not found\n`)
    return NOT_FOUND
  }
  child.stdout.on('data', out)
  child.stderr.on('data', err)
  return exitCodeOf(await child.ended())
}

/** Returns the streams of a process itself. */
export function streamsOf({ stdin, stdout, stderr }: Process): Streams {
  return { input: stdin, out: (bytes) => stdout.write(bytes), err: (bytes) => stderr.write(bytes) }
}

function codeOf(error: unknown): number {
  if (error instanceof Exit) return error.code
  throw error
}

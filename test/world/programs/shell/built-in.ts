/* The commands that a shell runs itself. */

import { existsSync, readFileSync, statSync } from 'node:fs'
import { signalOf } from '../docker/processes.ts'
import type { Interpreter, Streams } from './interpreter.ts'

/** Ends a script with this code. */
export class Exit {
  readonly code: number

  constructor(code: number) {
    this.code = code
  }
}

/** Without an exit code it has succeeded. */
type BuiltIn = (
  args: readonly string[],
  streams: Streams,
  shell: Interpreter,
) => Promise<number> | number | undefined

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', '\\': '\\' }

/** By their names. */
export const BUILT_IN: Readonly<Record<string, BuiltIn>> = {
  ':': () => 0,
  '.': ([file = ''], streams, shell) => shell.run(readFileSync(file, 'utf8'), streams),
  '[': (args, _, shell) => Number(!holds(args.slice(0, -1), shell)),
  test: (args, _, shell) => Number(!holds(args, shell)),
  cd([folder = ''], { err }, { process: { files } }) {
    if (isFolder(folder)) return void Object.assign(files, { cwd: files.realPath(folder) })
    err(`sh: 1: cd: can't cd to ${folder}\n`)
    return 2
  },
  echo: (args, { out }) => void out(`${args.join(' ')}\n`),
  exit([code], _, { status }) {
    throw new Exit(Number(code ?? status))
  },
  kill([signal = '', pid], _, { process: { host } }) {
    const target = host.processes.get(Number(pid))
    target?.kill(signalOf(signal.slice(1)))
    return Number(target === undefined)
  },
  printf([format = '', ...values], { out }, shell) {
    if (format.includes('%') || values.length > 0) shell.refuse(`printf ${format}`)
    out(format.replaceAll(/\\(.)/g, (all, letter) => ESCAPES[letter] ?? shell.refuse(`printf ${all}`)))
    return 0
  },
  set([option = ''], _, shell) {
    shell.endsAtError = { '-e': true, '+e': false }[option] ?? shell.refuse(`set ${option}`)
    return 0
  },
  trap: ([code = '', signal = ''], _, shell) => void shell.trap(signalOf(signal), code),
  wait: (args, _, shell) =>
    args.length > 0 ? shell.refuse('wait PID') : Promise.all(shell.jobs).then(() => 0),
}

function holds([first = '', ...rest]: readonly string[], shell: Interpreter): boolean {
  if (first === '!') return !holds(rest, shell)
  if (rest[0] === '=') return first === rest[1]
  if (first === '-e') return existsSync(rest[0] ?? '')
  return first === '-d' ? isFolder(rest[0] ?? '') : shell.refuse(`test ${first}`)
}

function isFolder(path: string): boolean {
  return existsSync(path) && statSync(path).isDirectory()
}

/* The programs that both a Debian host and BusyBox have. */

import { existsSync, readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { PassThrough } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Process, Program } from '../../kernel/process.ts'
import { copyTree } from '../docker/trees.ts'
import { type Form, type Forms, programsOf } from '../forms.ts'
import { runFragments } from '../shell/fragments.ts'
import { Interpreter, start, streamsOf } from '../shell/interpreter.ts'
import { FILE_FORMS } from './files.ts'
import { tar } from './tar.ts'

const DAY_SECONDS = 86_400
const TIMED_OUT = 124
const CHILD_FAILED = 123

const grep =
  (wanted: boolean): Form =>
  async ({ stdin, stdout }, pattern) => {
    const lines = (await text(stdin))
      .split(/(?<=\n)/)
      .filter((line) => line !== '' && new RegExp(pattern).test(line) === wanted)
    stdout.write(lines.join(''))
    return Number(lines.length === 0)
  }

const TEXT_FORMS: Forms = {
  base64: async ({ stdin, stdout }) => void stdout.write(`${(await buffer(stdin)).toString('base64')}\n`),
  'base64 -d': async ({ stdin, stdout }) => void stdout.write(Buffer.from(await text(stdin), 'base64')),
  cat: async ({ stdin, stdout }) => void stdout.write(await buffer(stdin)),
  'cat PATH': ({ stdout }, path) => void stdout.write(readFileSync(path)),
  env: ({ env, stdout }) =>
    void stdout.write(
      Object.entries(env)
        .map(([name, value]) => `${name}=${value}\n`)
        .join(''),
    ),
  'grep -E PATTERN': grep(true),
  'grep -qs PATTERN PATH': async (_, pattern, path) =>
    existsSync(path) ? Number(!new RegExp(pattern).test(readFileSync(path, 'utf8'))) : 2,
  'grep -v PATTERN': grep(false),
  hostname: ({ stdout }) => void stdout.write(`${hostname()}\n`),
  'sleep TIME': (_, time) => sleep(1000 * Number.parseFloat(time) * (time.endsWith('d') ? DAY_SECONDS : 1)),
  true: () => undefined,
}

/** Takes `-c SCRIPT`, `-ec SCRIPT` or `-e FILE`. */
const sh: Program = ([option = '', script = '', , ...args], process) => {
  if (!/^-(e?c|e)$/.test(option)) process.host.world.refuse(`sh ${option}`)
  const code = option === '-e' ? readFileSync(script, 'utf8') : script
  return runFragments(code, args, process) ?? new Interpreter(process, option !== '-c').main(code)
}

/** When the time is up, it ends the command and all that this has started. */
const timeout: Program = async ([seconds, ...argv], process) => {
  const isBelow = (other?: Process): boolean =>
    other !== undefined && (other.parent === process || isBelow(other.parent))
  let hasTimedOut = false
  process.after(1000 * Number(seconds), () => {
    hasTimedOut = true
    for (const other of process.host.processes
      .values()
      .filter((each) => each.group === process.group && isBelow(each)))
      other.kill('SIGTERM')
  })
  const code = await start(process, argv, streamsOf(process))
  return hasTimedOut ? TIMED_OUT : code
}

const xargs: Program = async ([option, ...argv], process) => {
  if (option !== '-r') process.host.world.refuse(`xargs ${option}`)
  const more = (await text(process.stdin)).match(/\S+/g)
  const streams = { ...streamsOf(process), input: new PassThrough().end() }
  return more === null || (await start(process, [...argv, ...more], streams)) === 0 ? 0 : CHILD_FAILED
}

/** The one call for which the product waits: it copies the entries that the input names from one open folder into another. */
const copyListed: Program['atOnce'] = (args, { files, host }, { input, stdio }) => {
  if (args.join(' ') !== '-0 cp --archive --reflink=auto -t /proc/self/fd/4/')
    host.world.refuse(`xargs ${args.join(' ')}`)
  const [from, to] = (stdio as number[]).slice(3).map((descriptor) => `/proc/self/fd/${descriptor}`)
  for (const name of String(input).replaceAll('/proc/self/fd/3/', '').split('\0').slice(0, -1))
    copyTree(files, files.find(`${from}/${name}`, 'lstat', false), `${to}/${name}`)
}

/** By their names. */
export const BASIC_PROGRAMS: Readonly<Record<string, Program>> = {
  ...programsOf({ ...FILE_FORMS, ...TEXT_FORMS }),
  ...{ sh, tar, timeout, xargs: Object.assign(xargs, { atOnce: copyListed }) },
}

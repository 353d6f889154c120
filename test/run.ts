/**
 * Runs the test files, several at a time. The last line is `N passed, N failed`.
 *
 * Unless files are named, it runs those without the line `// @long`, or with `--long` those that have it.
 *
 * tap's own runner records which modules each file loads, which takes a third of the time of a run.
 *
 * Short files share a few processes (`together.ts`), because loading and compiling the modules takes longer than most tests.
 * Long files have a process each.
 */

import { spawn } from 'node:child_process'
import { globSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { isLong, isTrial } from './long.ts'
import { BEGIN, type Report, readReports } from './report.ts'
import { withSkipsFailed } from './skips.ts'

const USAGE = `npm test -- [--jobs N] [--timeout SECONDS] [--no-skips] [FILE, FOLDER or PATTERN ...]

  npm test                                       all files without the line "// @long"
  npm run test:long                              all files with it
  npm test -- test/house.test.ts                 one file, long or not
  npm test -- --no-skips                         a skip fails, unless test/skips.ts allows it
  npm test -- --jobs 1 'test/consensus/**/*.test.ts'
`
/** Files that start real agents wait most of the time. So many of them run beside files that compute. */
const REAL_MAX = 2
/** The limit of a file, unless `--timeout` gives another. A file that starts itself again in a namespace cannot raise it. */
const TIMEOUT_S = { short: 400, long: 1500, trial: 2300 }
/** A process that its tests' own limits do not end is killed this long after `--timeout`. */
const HANG_MS = 200_000
const IS_REAL = /^test\/(real|nemesis|packages)\//
/** A process has one root test, so its time limit and its jobs would also be those of other files. */
const SETS_UP_ROOT = /^t\.(setTimeout|jobs)\b/m
/** So many files share a process at most. */
const TOGETHER_MAX = 160
/** A large young generation saves garbage collections. Stack traces need no source maps, because Node only blanks out the types. */
const NODE_FLAGS = ['--min-semi-space-size=32']
/** The simulated world replaces modules of Node, which must happen before anything else loads. */
const WORLD_FLAGS = ['--import', join(import.meta.dirname, 'world/install.ts')]
const PLAIN_FLAGS = ['--import', join(import.meta.dirname, 'without-domains.ts')]
const TOGETHER = join(import.meta.dirname, 'together.ts')

const { values, positionals } = parseArgs({
  options: {
    jobs: { type: 'string', short: 'j', default: '6' },
    'no-skips': { type: 'boolean', default: false },
    long: { type: 'boolean', default: false },
    timeout: { type: 'string', short: 't' },
    help: { type: 'boolean', short: 'h', default: false },
  },
  allowPositionals: true,
})
const children = new Set<ReturnType<typeof spawn>>()
let isInterrupted = false
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => {
    isInterrupted = true
    for (const child of children) child.kill(signal)
  })
}

if (values.help) process.stdout.write(USAGE)
else process.exitCode = await main()

async function main(): Promise<number> {
  const isNamed = positionals.length > 0
  // Named files begin in the given order, so that a caller can put the longest first.
  const found = [
    ...new Set((isNamed ? positionals : ['test']).flatMap((each) => globSync(patternOf(each)).sort())),
  ]
  const files = isNamed ? found : found.filter((file) => isLong(file) === values.long)
  if (files.length === 0) {
    process.stderr.write(
      `no test file is ${isNamed ? `called ${positionals.join(' or ')}` : 'there to run'}\n`,
    )
    return 1
  }
  const reports = await run(grouped(files), Number(values.jobs))

  list(
    'skipped',
    reports.flatMap(({ file, skipped }) => skipped.map((why) => `${file}: ${why}`)),
  )
  list(
    'failed',
    reports.filter(hasOnlyFailed).map(({ file, failures }) => indented(file, failures)),
  )
  list(
    'violated a safety invariant',
    reports
      .filter(({ violations }) => violations.length > 0)
      .map(({ file, violations, failures }) => indented(file, [...violations, ...failures])),
  )
  const left = found.length - files.length
  if (left > 0) print('', `files left to \`${values.long ? 'npm test' : 'npm run test:long'}\`: ${left}`)
  const sum = (name: 'passed' | 'failed') => reports.reduce((total, report) => total + report[name], 0)
  print('', `${sum('passed')} passed, ${sum('failed') || (isInterrupted ? 1 : 0)} failed`)
  return sum('failed') > 0 || isInterrupted ? 1 : 0
}

/** A folder stands for all test files below it. */
function patternOf(argument: string): string {
  const isFolder = statSync(argument, { throwIfNoEntry: false })?.isDirectory()
  return isFolder ? join(argument, '**/*.test.ts') : argument
}

/** Whether the file failed without violating a safety invariant. */
function hasOnlyFailed({ failed, violations }: Report): boolean {
  return failed > 0 && violations.length === 0
}

/** Runs the groups, `jobs` at a time. Those with real agents go first, beside others. */
async function run(groups: readonly (readonly string[])[], jobs: number): Promise<readonly Report[]> {
  const real = groups.filter(isReal)
  const others = groups.filter((group) => !isReal(group))
  const reports: Report[] = []
  let realRunning = 0
  const work = async () => {
    while (!isInterrupted) {
      const takesReal = others.length === 0 || (real.length > 0 && realRunning < REAL_MAX)
      const group = (takesReal ? real : others).shift()
      if (group === undefined) return
      if (takesReal) realRunning += 1
      reports.push(...(await runTogether(group)))
      if (takesReal) realRunning -= 1
    }
  }
  await Promise.all(Array.from({ length: jobs }, work))
  return reports.sort((a, b) => (a.file < b.file ? -1 : 1))
}

function isReal([file = '']: readonly string[]): boolean {
  return IS_REAL.test(file) && isLong(file)
}

function needsWorld(file: string): boolean {
  return file.startsWith('test/world/') || /\/world\/tap\.ts'$/m.test(readFileSync(file, 'utf8'))
}

/** The files of each process. Neighbours stay together, since they load the same modules. The largest groups come first. */
function grouped(files: readonly string[]): readonly (readonly string[])[] {
  const kindOf = (file: string): string | boolean =>
    isLong(file) || SETS_UP_ROOT.test(readFileSync(file, 'utf8')) ? file : needsWorld(file)
  const groups = [...Map.groupBy(files, kindOf).values()].flatMap((rest) => {
    const count = Math.ceil(rest.length / TOGETHER_MAX)
    const size = Math.ceil(rest.length / count)
    return Array.from({ length: count }, () => rest.splice(0, size))
  })
  return groups.toSorted((a, b) => b.length - a.length)
}

/** Runs files one after another in one process and prints a line for each. If the process ends early, a new one runs the rest. */
async function runTogether(files: readonly string[]): Promise<readonly Report[]> {
  const kind = files.some(isTrial) ? 'trial' : files.some(isLong) ? 'long' : 'short'
  const timeoutS = Number(values.timeout ?? TIMEOUT_S[kind])
  // Scenes end by their virtual clock, however slow the machine is. So a long file of them is killed only when it falls silent.
  const hasScenes = kind === 'long' && files.every(needsWorld)
  const env = {
    TAP: '1',
    TAP_TIMEOUT: String(hasScenes ? 0 : timeoutS * files.length),
    TEST_FILES: files.join('\n'),
  }
  const flags = [
    ...NODE_FLAGS,
    ...(needsWorld(files[0] ?? '') ? WORLD_FLAGS : kind === 'short' ? PLAIN_FLAGS : []),
  ]
  // The argument is for tap alone: it names the temporary folders of the tests after the command line.
  const child = spawn(process.execPath, [...flags, TOGETHER, files[0] ?? ''], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const startedS = process.uptime()
  children.add(child)
  const killed = setTimeout(() => child.kill('SIGKILL'), timeoutS * 1000 + HANG_MS)
  let tap = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    tap += text
    // The limit is that of one file, however many share the process.
    if (hasScenes || text.includes(BEGIN)) killed.refresh()
  })
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once('error', reject)
    child.once('close', resolve)
  })
  clearTimeout(killed)
  children.delete(child)
  const read = readReports(files, tap, code)
  const reports = values['no-skips'] ? read.map(withSkipsFailed) : read
  for (const { file, failed, seconds, processorSeconds } of reports) {
    // The seconds of a report are a sum, also of tests that ran side by side.
    const took = files.length === 1 ? process.uptime() - startedS : seconds
    const times = `${took.toFixed(1).padStart(6)} s ${processorSeconds.toFixed(1).padStart(6)} s CPU`
    print(`${failed === 0 ? 'ok    ' : 'FAILED'} ${times}  ${file}`)
  }
  const rest = files.slice(reports.length)
  return rest.length === 0 || isInterrupted ? reports : [...reports, ...(await runTogether(rest))]
}

function indented(file: string, failures: readonly string[]): string {
  return [file, ...failures.flatMap((failure) => failure.split('\n'))].join('\n    ')
}

function list(heading: string, entries: readonly string[]): void {
  if (entries.length > 0) print('', `${heading}:`, ...entries.map((entry) => `  ${entry}`))
}

function print(...lines: readonly string[]): void {
  process.stdout.write(`${lines.join('\n')}\n`)
}

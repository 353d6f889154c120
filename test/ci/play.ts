/* Plays the core and shares, and notes what has passed, so that a run can be resumed and its times recorded. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { readOrEmpty } from '../../runtime/read.ts'
import { JOBS, type Part } from './shares.ts'
import { resultOf, type Step, type StepResult, stepsOf } from './steps.ts'

const PASSED = 'node_modules/.cache/ci-passed.json'
/** `timeout` also ends what the command has started. */
const LIMIT = ['--kill-after=20s', '40m']

/** Returns the seconds of all that has passed in the last run, and in the runs that it has resumed. */
export function passedBefore(): Record<string, number> {
  return JSON.parse(readOrEmpty(PASSED) || '{}')
}

/** Plays the parts, and prints a line for each and `N passed, N failed`. Returns whether all has passed. */
export async function play(parts: readonly Part[], resumes: boolean, signal: AbortSignal): Promise<boolean> {
  const passed = resumes ? passedBefore() : {}
  const open = parts.flatMap(({ entries }) => entries).filter(({ name }) => !(name in passed))
  const prepared = new Set<string>()
  const results: StepResult[] = []
  const summary: string[] = []
  mkdirSync(dirname(PASSED), { recursive: true })
  for (const { name, entries } of parts) {
    const [from, first] = [process.uptime(), results.length]
    const steps = stepsOf(
      entries.filter((entry) => open.includes(entry)),
      open,
    )
    const work = async (queue: Iterable<Step>): Promise<void> => {
      for (const step of queue) {
        if (signal.aborted || prepared.has(step.title)) continue
        if (step.entries.length === 0) prepared.add(step.title)
        print(`== ${minutesText(process.uptime())} ${name}: ${step.title}`)
        const result = await run(step, signal)
        results.push(result)
        writeFileSync(PASSED, JSON.stringify(Object.assign(passed, result.seconds)))
      }
    }
    const labs = steps.filter((step) => step.entries[0]?.kind === 'lab')
    await work(steps.filter((step) => !labs.includes(step)))
    const waiting = labs.values()
    await Promise.all(Array.from({ length: JOBS.lab }, () => work(waiting)))
    const failures = results.slice(first).flatMap((result) => result.failures)
    const verdict = signal.aborted ? 'INTERRUPTED' : failures.length > 0 ? 'FAILED' : 'passed'
    summary.push(
      steps.length === 0
        ? `${name}: passed earlier`
        : `${name}: ${verdict} after ${minutesText(process.uptime() - from)}`,
      ...failures.map((line) => `  ${line}`),
    )
    if (signal.aborted) break
  }
  const sum = (count: 'passed' | 'failed'): number =>
    results.reduce((total, result) => total + result[count], 0)
  const failed = sum('failed') || Number(signal.aborted)
  print('', ...summary, '', `${sum('passed')} passed, ${failed} failed`)
  return failed === 0
}

/** Such as `12:05`. */
export function minutesText(seconds: number): string {
  return `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, '0')}`
}

export function print(...lines: readonly string[]): void {
  process.stdout.write(`${lines.join('\n')}\n`)
}

async function run(step: Step, signal: AbortSignal): Promise<StepResult> {
  const from = process.uptime()
  const child = spawn('timeout', [...LIMIT, 'sh', '-c', `${step.command} "$@"`, 'sh', ...step.args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const end = (): boolean => child.kill()
  signal.addEventListener('abort', end)
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text
    process.stdout.write(text)
  })
  const [code] = await once(child, 'close')
  signal.removeEventListener('abort', end)
  return resultOf(step, output, code, process.uptime() - from)
}

import { spawn } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { mutants } from './mutants/all.ts'
import type { Mutant } from './mutants/mutant.ts'

/** The folder to which the files of mutants are relative. */
export const ROOT = join(import.meta.dirname, '../..')

/** The source fragment of a mutant does not occur exactly once: the code has changed since the mutant was written. */
export class StaleMutantError extends Error {
  readonly code = 'SIM_STALE_MUTANT'

  constructor(name: string, file: string, found: number) {
    super(`mutant ${name} is stale: its fragment occurs ${found} times in ${file}, not once`)
    this.name = 'StaleMutantError'
  }
}

/** Whether a mutant was found, and how. */
interface Verdict {
  readonly mutant: Mutant
  readonly found: boolean
  /** The first line that says what went wrong, or '' if nothing did. */
  readonly how: string
  readonly output: string
}

/** The text after one edit. @throws StaleMutantError */
export function mutate(name: string, { file, from, to }: Mutant['edits'][number], text: string): string {
  const parts = text.split(from)
  const [before, after] = parts
  if (parts.length !== 2 || before === undefined || after === undefined)
    throw new StaleMutantError(name, file, parts.length - 1)
  return before + to + after
}

/** The edited text of every file that a mutant changes. @throws StaleMutantError */
export async function mutatedFiles({ name, edits }: Mutant): Promise<Map<string, string>> {
  const files = new Map<string, string>()
  for (const edit of edits) {
    const text = files.get(edit.file) ?? (await readFile(join(ROOT, edit.file), 'utf8'))
    files.set(edit.file, mutate(name, edit, text))
  }
  return files
}

/** The mutant of this name. @throws RangeError if there is none */
export function mutantNamed(name: string): Mutant {
  const mutant = mutants.find((known) => known.name === name)
  if (mutant === undefined) throw new RangeError(`there is no mutant ${name}; see --list-mutants`)
  return mutant
}

/** Runs a file with `args` in a process that has the mutant's bug. Answers its exit code. @throws StaleMutantError */
async function runMutated(
  mutant: Mutant,
  [file = '', ...args]: readonly string[],
  output: (text: string) => void,
): Promise<number> {
  // The loader would fail too, but that would look like a bug that was found.
  await mutatedFiles(mutant)
  const { NODE_OPTIONS = '' } = process.env
  const child = spawn(process.execPath, [join(ROOT, file), ...args], {
    cwd: ROOT,
    env: {
      ...process.env,
      NODE_OPTIONS: `${NODE_OPTIONS} --import=${import.meta.resolve('./mutant-loader.ts')}`,
      SIM_MUTANT: mutant.name,
      TAP: '1',
    },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  child.stdout.setEncoding('utf8').on('data', output)
  child.stderr.setEncoding('utf8').on('data', output)
  return new Promise((resolve, reject) => {
    child.on('error', reject)
    child.on('close', (code) => resolve(code ?? 1))
  })
}

/**
 * Runs the simulator with `args` and the mutant's bug. Answers its exit code: 1 if it has found a violation.
 * @throws StaleMutantError; RangeError for an unknown name
 */
export function runMutant(
  name: string,
  args: readonly string[],
  output: (text: string) => void,
): Promise<number> {
  return runMutated(mutantNamed(name), ['test/sim/main.ts', ...args], output)
}

/** Runs whatever must find the mutant. @throws StaleMutantError */
async function judge(mutant: Mutant): Promise<Verdict> {
  const { foundBy } = mutant
  const args =
    'test' in foundBy
      ? [foundBy.test]
      : ['test/sim/main.ts', '--seed', String(foundBy.first ?? 1), '--seeds', String(foundBy.seeds)]
  if ('hosts' in foundBy) args.push('--hosts')
  const chunks: string[] = []
  const code = await runMutated(mutant, args, (text) => chunks.push(text))
  const output = chunks.join('')
  // A process that could not start at all has found nothing.
  const sign = 'test' in foundBy ? /^ *not ok .*$/m : /^seed \d+ failed: .*$/m
  const how = sign.exec(output)?.[0].trim() ?? ''
  return { mutant, found: code !== 0 && how !== '', how, output }
}

/** Judges mutants, `atOnce` at a time. Calls `onVerdict` after each. */
export async function judgeAll(
  list: readonly Mutant[],
  atOnce: number,
  onVerdict: (verdict: Verdict) => void,
): Promise<void> {
  const waiting = [...list]
  const worker = async () => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) onVerdict(await judge(next))
  }
  await Promise.all(Array.from({ length: atOnce }, worker))
}

/* `npm run data-model`: random sequences of all that touches the data of projects. docs/internals/testing/data-model.md describes it. */

import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { Command, InvalidArgumentError, Option } from 'commander'
import { ROOT } from '../../scripts/package/files.ts'
import { outside } from '../world/kernel/process.ts'
import { HOST_NAMES } from './cluster.ts'
import { SEEDS_TOGETHER, sequenceOf } from './generator.ts'
import { RULES, type Rule } from './oracle.ts'
import { prepareRealHosts, RealRig } from './rigs/real.ts'
import {
  type Failure,
  isHostStep,
  type Played,
  playTogether,
  type RunOptions,
  requireKnown,
  type Sequence,
} from './run.ts'
import { formatSequence, parseSequence, type Step } from './sequence.ts'
import { shrink } from './shrink.ts'
import { playSimulated } from './simulation.ts'

interface Options {
  readonly seed?: number
  readonly seeds?: number
  readonly steps: number
  readonly hosts: number
  readonly minutes?: number
  readonly real?: true
  readonly deb?: string
  readonly replay?: readonly string[]
  readonly rules: readonly Rule[]
  readonly keepGoing?: true
  readonly shrink: boolean
  readonly logs: string
}

const SHRINK_MS_MAX = 20 * 60_000
const EXAMPLES = `
Examples:
  npm run data-model
  npm run data-model -- --seed 1 --seeds 20 --steps 80 --keep-going --no-shrink
  npm run data-model -- --real --minutes 10
  npm run data-model -- --replay 'new a n1; add a a1 db volume; deploy a; stop a; prune n1 volumes; start a'

Exit code 0 if no rule was broken, else 1.`

let rig: RealRig | undefined
const print = (text: string): boolean => process.stdout.write(`${text}\n`)
const tell = (line: string): boolean =>
  outside(() => process.stderr.write(`${process.uptime().toFixed(0).padStart(4)} s  ${line}\n`))

async function main(options: Options): Promise<void> {
  const { real, hosts, logs, minutes = Number.POSITIVE_INFINITY } = options
  const batches = batchesOf(options)
  const shared = real ? await prepareRealHosts(options.deb) : null
  mkdirSync(logs, { recursive: true })
  const logOf = (name: string): string => join(logs, `${name.replaceAll(' ', '-')}.log`)
  const running: RunOptions = {
    rules: options.rules,
    keepsGoing: options.keepGoing === true,
    isTimeUp: deadline(60_000 * minutes),
    // A simulated step takes too little time to be worth a line.
    tell: real ? tell : () => {},
    log: (name, text) => outside(() => appendFileSync(logOf(name), `${text}\n`)),
  }
  const onNewHosts = async (sequences: readonly Sequence[], how: RunOptions): Promise<Played[]> => {
    for (const { name } of sequences) rmSync(logOf(name), { force: true })
    if (shared === null) return playSimulated(sequences, hosts, how)
    rig = await RealRig.open(shared)
    try {
      await rig.boot(HOST_NAMES.slice(0, hosts))
      return await playTogether(rig, sequences, how)
    } finally {
      await closeRig()
    }
  }
  const all: Played[] = []
  for (const batch of batches) {
    if (running.isTimeUp()) break
    all.push(...(await onNewHosts(batch, running)))
    if (!real) for (const played of all.slice(-batch.length)) tell(`${played.name}: ${verdictOf(played)}`)
  }

  const shrunk = new Set<string>()
  const shorten = ({
    steps,
    violations: [{ rule, kind }],
  }: Failure): Promise<readonly Step[]> | readonly Step[] => {
    if (!options.shrink || shrunk.has(`${rule} ${kind}`)) return steps
    shrunk.add(`${rule} ${kind}`)
    const isTimeUp = deadline(SHRINK_MS_MAX)
    const trial = async (candidates: readonly (readonly Step[])[]) => {
      if (real) tell(`shrinking: ${candidates.map(({ length }) => length).join(', ')} steps`)
      const sequences = candidates.map((each, at) => ({ name: `candidate ${at + 1}`, steps: each }))
      const played = await onNewHosts(sequences, {
        ...running,
        rules: [rule],
        keepsGoing: false,
        isTimeUp,
        tell() {},
      })
      return played.map(({ failures: [first] }) =>
        first?.violations.some((each) => each.kind === kind) ? first.steps : null,
      )
    }
    return shrink(steps, trial, { together: real ? SEEDS_TOGETHER : 1, isHostStep, isTimeUp })
  }
  for (const { name, failures, error } of all) {
    if (error !== undefined) print(`${name}: the tester could not go on after ${error}`)
    for (const failure of failures) {
      for (const { rule, kind, text } of failure.violations)
        print(`${name} breaks rule ${rule} (${kind}): ${text}`)
      print(
        `  npm run data-model --${real ? ' --real' : ''} --hosts ${hosts} --replay '${formatSequence(await shorten(failure))}'`,
      )
    }
  }
  print(summaryOf(all, logs))
  process.exitCode = all.some(({ failures, error }) => failures.length > 0 || error !== undefined) ? 1 : 0
}

/** Returns what tells whether so many real milliseconds have passed. */
function deadline(ms: number): () => boolean {
  const endMs = Date.now() + ms
  return () => outside(() => Date.now()) > endMs
}

function verdictOf({ operations, failures, error }: Played): string {
  const broken = failures
    .flatMap(({ violations }) => violations)
    .map(({ rule, kind }) => `, breaks ${rule} (${kind})`)
  return `${operations.length} steps${broken.join('')}${error === undefined ? '' : `, could not go on: ${error.split('\n')[0]}`}`
}

/** The sequences to play, in the groups that share a cluster. A simulated seed has its own, so that its replay repeats it exactly. */
function batchesOf({ real, replay, seed, seeds, steps, minutes, hosts }: Options): Sequence[][] {
  if (replay !== undefined) {
    const sequences = replay.map((given, at) => ({
      name: existsSync(given) ? basename(given, '.txt') : `replay ${at + 1}`,
      steps: parseSequence(existsSync(given) ? readFileSync(given, 'utf8') : given),
    }))
    for (const each of sequences) requireKnown(each.steps)
    return [...Map.groupBy(sequences, (each) => formatSequence(each.steps.filter(isHostStep))).values()]
  }
  const first = seed ?? 1 + SEEDS_TOGETHER * Math.floor(Math.random() * 100_000)
  const count = seeds ?? (minutes !== undefined ? 100 * minutes : seed === undefined ? SEEDS_TOGETHER : 1)
  const numbers = Array.from({ length: count }, (_, at) => first + at)
  const together = real ? SEEDS_TOGETHER : 1
  const groups = Map.groupBy(numbers, (number) => Math.ceil(number / together))
  return [...groups.values()].map((group) =>
    group.map((number) => ({ name: `seed ${number}`, steps: sequenceOf(number, steps, hosts, together) })),
  )
}

function summaryOf(all: readonly Played[], logs: string): string {
  const counted = (words: readonly string[]): string =>
    [...Map.groupBy(words.toSorted(), (word) => word)]
      .map(([word, { length }]) => `${length} ${word}`)
      .join(', ') || 'none'
  const operations = all.flatMap((each) => each.operations)
  const broken = all.flatMap((each) => each.failures).length
  const errors = all.filter(({ error }) => error !== undefined).length
  return [
    `${operations.length} steps in ${all.length} sequences: ${counted(operations)}`,
    `Changes that the product was asked for: ${counted(all.flatMap((each) => each.outcomes))}`,
    `All commands and their output are in ${logs}`,
    `${operations.length - broken} passed, ${broken + errors} failed`,
  ].join('\n')
}

async function closeRig(): Promise<void> {
  const open = rig
  rig = undefined
  await open?.close()
}

function count(text: string): number {
  if (!/^[1-9]\d{0,6}$/.test(text)) throw new InvalidArgumentError('Give a whole number from 1 to 9999999.')
  return Number(text)
}

function size(text: string): number {
  if (text !== '2' && text !== '3') throw new InvalidArgumentError('Give 2 or 3.')
  return Number(text)
}

function rules(text: string): Rule[] {
  const given = text.split(',')
  if (!given.every((each) => RULES.some((rule) => rule === each)))
    throw new InvalidArgumentError(`Choose among ${RULES.join(',')}.`)
  return given as Rule[]
}

for (const [signal, code] of [
  ['SIGINT', 130],
  ['SIGTERM', 143],
] as const)
  process.once(signal, () => void closeRig().finally(() => process.exit(code)))
try {
  await new Command('npm run data-model --')
    .description(
      'Play random sequences of all that touches the data of projects, and check the rules after each step.',
    )
    .option('--seed <number>', 'the first seed (default: a random one)', count)
    .option(
      '--seeds <count>',
      `how many seeds (default: one with --seed, otherwise ${SEEDS_TOGETHER}, or as many as fit into --minutes)`,
      count,
    )
    .option('--steps <count>', 'steps of each seed', count, 40)
    .option('--hosts <count>', 'the size of the cluster: 2 or 3', size, 3)
    .option('--minutes <count>', 'begin no step after this time', count)
    .option('--real', 'play on Debian hosts with Docker instead of simulated ones; needs root')
    .addOption(
      new Option('--deb <file>', 'install this package there instead of building one').implies({
        real: true,
      }),
    )
    .option('--replay <sequences...>', 'play these sequences, or those in these files, instead of seeds')
    .option('--rules <list>', 'check only these rules', rules, [...RULES])
    .option('--keep-going', 'go on with a sequence after it has broken a rule')
    .option('--no-shrink', 'print a failed sequence as it is')
    .option('--logs <folder>', 'where to write the commands and their output', join(ROOT, 'dist/data-model'))
    .addHelpText('after', EXAMPLES)
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 64))
    .action(main)
    .parseAsync()
} catch (error) {
  process.stderr.write(`data-model: ${error instanceof Error ? error.message : error}\n`)
  process.exitCode = 1
}

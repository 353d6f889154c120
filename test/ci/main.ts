/* What `.ci/run` does once all is installed. CONTRIBUTING.md says what runs when. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { Command, Option } from 'commander'
import { chooseShare } from './choice.ts'
import { allEntries } from './list.ts'
import { minutesText, passedBefore, play, print } from './play.ts'
import { divide, type Part, type Times } from './shares.ts'

interface Options {
  readonly list?: true
  readonly json?: true
  readonly record?: true
  readonly core?: true
  readonly share?: readonly string[]
  readonly all?: true
  readonly resume?: true
}

const TIMES = 'test/ci/times.json'
/** The files of so many commits count as changed. */
const RECENT_COMMITS = 20
const EXAMPLES = `
Examples:
  .ci/run --share 3
  .ci/run --all             # then, after an interruption or a fix:
  .ci/run --all --resume
  .ci/run --record`

const entries = allEntries()
const times: Times = JSON.parse(readFileSync(TIMES, 'utf8'))
const { core, shares } = divide(entries, times)

async function main(options: Options): Promise<void> {
  if (options.json) return print(JSON.stringify({ core, shares, chosen: chosenShare()?.name }))
  if (options.list) return print(...[...core, ...shares].flatMap(linesOf))
  if (options.record) return record()
  const interruption = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interruption.abort())
  process.exitCode = (await play(partsOf(options), options.resume === true, interruption.signal)) ? 0 : 1
}

function partsOf(options: Options): readonly Part[] {
  if (options.all) return [...core, ...shares]
  const named = [...new Set(options.share)].map((number) => shares[Number(number) - 1] as Part)
  if (options.core) return [...core, ...named]
  if (named.length > 0) return named
  const share = chosenShare()
  print(`This commit chooses ${share?.name ?? 'no share'} of ${shares.length}.`)
  return share === undefined ? core : [...core, share]
}

function chosenShare(): Part | undefined {
  const git = (...args: string[]): string => execFileSync('git', args, { encoding: 'utf8' })
  const changed = git('log', `-${RECENT_COMMITS}`, '--name-only', '--format=').split('\n')
  return chooseShare(shares, changed, Number(git('rev-list', '--count', 'HEAD')))
}

function linesOf({ name, entries, seconds }: Part): readonly string[] {
  const timeOf = (key: string): string =>
    (times[key] === undefined ? '-' : minutesText(times[key])).padStart(7)
  const { short = [], others = [] } = Object.groupBy(entries, ({ kind }) =>
    kind === 'short' ? kind : 'others',
  )
  return [
    `${name}: ${minutesText(seconds)}`,
    ...others.map((entry) => `${timeOf(entry.name)}  ${entry.name}`),
    ...(short.length > 0 ? [`${timeOf('npm test')}  npm test`] : []),
    ...short.map((entry) => `${' '.repeat(11)}${entry.name}`),
  ]
}

/** The files of `npm test` are never divided, so they have one time together. */
function record(): void {
  const passed = passedBefore()
  const names = new Set(entries.map(({ kind, name }) => (kind === 'short' ? 'npm test' : name)))
  const next = [...names].map((name) => [name, name in passed ? Math.ceil(passed[name]) : times[name]])
  writeFileSync(TIMES, `${JSON.stringify(Object.fromEntries(next), null, 2)}\n`)
  print(
    `Wrote ${[...names].filter((name) => name in passed).length} times to ${TIMES}. The shares may have other numbers now.`,
  )
}

const PLAYING = ['core', 'share', 'all', 'resume']
await new Command('.ci/run')
  .description(
    'Install what the tests need, and play the core and one share, which the last changes choose. Needs root.',
  )
  .addOption(new Option('--list', 'print the core and the shares, with their usual times').conflicts(PLAYING))
  .addOption(new Option('--json', 'print that list as JSON').conflicts(PLAYING))
  .option('--core', 'play the core')
  .addOption(
    new Option('--share <numbers...>', 'play these shares').choices(shares.map((_, at) => String(at + 1))),
  )
  .option('--all', 'play the core and all shares')
  .option('--resume', 'leave out what has passed since the last run without this option')
  .addOption(new Option('--record', `write the times of what has passed to ${TIMES}`).conflicts(PLAYING))
  .addHelpText('after', EXAMPLES)
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 64))
  .action(main)
  .parseAsync()

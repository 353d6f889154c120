/* The commands that play entries, and what their output says. */
import { matchesGlob } from 'node:path'
import { VERSION } from '../../agent/version.ts'
import { ARCHITECTURE, PACKAGES } from '../packages/built.ts'
import { DEBIAN_TRIALS, type Entry } from './list.ts'
import { JOBS } from './shares.ts'

/** One shell command, with further arguments. */
export interface Step {
  readonly title: string
  readonly command: string
  readonly args: readonly string[]
  /** Empty if the step only prepares others. Such a step is needed once in a run. */
  readonly entries: readonly Entry[]
}

export interface StepResult {
  readonly passed: number
  readonly failed: number
  /** A few lines for the end of the run. */
  readonly failures: readonly string[]
  /** The seconds of the entries that have passed, by name. */
  readonly seconds: Readonly<Record<string, number>>
}

/** The end of a run names failed files and assertions, and the lines that differ, because the middle of a long log is often cut. */
const FAILURE_LINES_MAX = 40
const DEB = ['--deb', `${PACKAGES}/constellation_${VERSION}_${ARCHITECTURE}.deb`]
const COMMANDS: Readonly<Record<Entry['kind'], string>> = {
  lint: 'npm run lint',
  short: 'npm test -- --no-skips',
  simulated: `npm test -- --no-skips --jobs ${JOBS.simulated}`,
  long: `npm test -- --no-skips --jobs ${JOBS.long}`,
  trial: `npm test -- --no-skips --jobs ${JOBS.trial}`,
  'lone trial': 'npm test -- --no-skips',
  lab: 'npm run -s',
  'lone lab': 'npm run -s',
}
const TITLES: Partial<Record<Entry['kind'], string>> = {
  short: 'npm test',
  simulated: 'scenes and simulators',
  long: 'long tests',
  trial: 'package trials',
}

/**
 * Returns the steps that play these entries. Each entry of the lab has its own, and the other kinds have one each.
 * @param ofRun all entries of the run, for which the packages are built together
 */
export function stepsOf(entries: readonly Entry[], ofRun: readonly Entry[]): readonly Step[] {
  const needsAll = ofRun.some(({ kind, name }) => kind.endsWith('trial') && !matchesGlob(name, DEBIAN_TRIALS))
  const build = `npm run -s test:packages:build -- ${needsAll ? '' : `deb --arch ${ARCHITECTURE}`}`
  const packages = preparation(
    'building the packages and the files of the hosts',
    `sh scripts/bundled-node/run.sh test/packages/prepare-hosts.ts & ${build} && wait $!`,
  )
  return [...Map.groupBy(entries, ({ kind, name }) => TITLES[kind] ?? name)].flatMap(([title, played]) => {
    const { kind } = played[0] as Entry
    const step = { title, command: COMMANDS[kind], args: played.flatMap(({ args }) => args), entries: played }
    // `npm test` finds its files by itself, as it does for a reader of the README.
    if (kind === 'lint' || kind === 'short') return { ...step, args: [] }
    if (kind === 'simulated') return step
    if (kind === 'long') return [preparation('building the executable', 'npm run -s build'), step]
    return [packages, kind.endsWith('trial') ? step : { ...step, args: [...step.args, ...DEB] }]
  })
}

/** Reads what a step has printed. Tests pass only if they end with exit code 0 and a count of more than none. */
export function resultOf(
  { title, entries }: Step,
  output: string,
  code: number | null,
  took: number,
): StepResult {
  const [, passed = 0, counted = 0] = (
    /^(\d+) passed, (\d+) failed$/.exec(output.trimEnd().split('\n').at(-1) ?? '') ?? []
  ).map(Number)
  const isEmpty = passed === 0 && entries.some(({ kind }) => kind !== 'lint')
  const failed = counted || Number(code !== 0 || isEmpty)
  const listed =
    output
      .split(/^(?:failed|violated a safety invariant):$/m)
      .slice(1)
      .join('')
      .match(/^( {2}\S| *(not ok|# Subtest:) | {6,}[-+] ).*/gm)
      ?.slice(0, FAILURE_LINES_MAX) ?? []
  const ofFiles = [...output.matchAll(/^ok +([\d.]+) s .* (\S+)$/gm)].map(([, seconds, file]) => [
    file,
    Number(seconds),
  ])
  const ofAll = failed > 0 ? [] : entries.map(({ name }) => [name, took / entries.length])
  return {
    passed,
    failed,
    failures: failed === 0 ? [] : [`${title}: ${passed} passed, exit code ${code}`, ...listed],
    seconds: Object.fromEntries([...ofAll, ...ofFiles, ...(failed === 0 ? [[title, took]] : [])]),
  }
}

function preparation(title: string, command: string): Step {
  return { title, command, args: [], entries: [] }
}

/* The one list of all tests. It is derived from the files and from the lab, so that a new test cannot be forgotten. */

import { globSync } from 'node:fs'
import { matchesGlob } from 'node:path'
import { CERTIFICATES } from '../lab/certificates/play.ts'
import { CONTENDERS } from '../lab/contenders/all.ts'
import { GROUP_SETS } from '../lab/groups.ts'
import { RENTED } from '../lab/rented/play.ts'
import { ROWS } from '../lab/rows/all.ts'
import { plays } from '../lab/run.ts'
import { inSeries } from '../lab/series.ts'
import { isLong } from '../long.ts'

/** What each run plays, in this order. */
export const TIERS = ['npm test', 'simulation', 'contracts'] as const
export type Tier = (typeof TIERS)[number]

/** Something that passes or fails by itself. */
export interface Entry {
  /** A file, or `lab ` and what the lab plays. */
  readonly name: string
  /** Nothing plays beside a `lone trial` or a `lone lab`. */
  readonly kind: 'lint' | 'short' | 'simulated' | 'long' | 'trial' | 'lone trial' | 'lab' | 'lone lab'
  /** Its arguments for the command of its kind. Those of a lab begin with the script of `npm run`. */
  readonly args: readonly string[]
  /** Null for one that belongs into a share. */
  readonly tier: Tier | null
}

/** These need only the Debian package of this machine's architecture. */
export const DEBIAN_TRIALS =
  'test/packages/{cluster,debian,files,install,kernel,reboot,setup,socket}.trial.ts'
/** The long tests that need no real program, and no real time. */
const SIMULATED = ['test/{sim,swim-sim}/**', 'test/world/{*.test.ts,scenes/**}', 'test/providers/projects/**']
/** Those of them that are too long for each run: the hunts for injected bugs, the tester's stored sequences, and the largest sets of scenes. */
const SIMULATED_IN_SHARES = [
  'test/world/*.test.ts',
  'test/world/scenes/tester/sequences.test.ts',
  'test/world/scenes/{standby,projects,operations}/all.test.ts',
]
/** The long tests with real parts that each run plays: they hold the fakes to the real programs, and guard consensus, data and stored formats. */
const CONTRACTS = [
  'test/{nemesis,world/contracts,providers/floating-address,real/upgrade}/**',
  'test/real/{pools,project-data*,project-runner,restic,standby-data}.test.ts',
  'test/real/{access,consul-api,guard,leader-faults,partition}.test.ts',
]
/** The rows that keepalived and Consul play too. */
const BESIDE_PEERS = ['loss', 'route', 'cable-holder']
/**
 * The busy loops of `busy` and `starved` would also starve the agents of a lab beside them.
 * `split-miniflux` kills two agents under a lease, and beside another lab they may need more than the 7 s after which the guard stops the database.
 */
const LONE = ['busy', 'starved', 'split-miniflux']
/** Their emulator takes both cores. */
const LONE_TRIALS = 'test/packages/arm64-{host,pool}.trial.ts'
/** One round says little about a time, and the machines of CI differ. */
const ONE_ROUND = ['--rounds', '1', '--minutes', '5', '--small', '--no-times']
/** The seeds are fixed, so that a failure belongs to the commit. */
const SEEDS = ['--seed', '101', '--seeds', '6', '--minutes', '5', '--no-shrink']

/** Returns all entries, in the order in which they are played. Call it in the root of the repository. */
export function allEntries(): readonly Entry[] {
  const tests = globSync('test/**/*.test.ts').sort()
  const files = (kind: Entry['kind'], names: readonly string[], tier: Tier | null = null): Entry[] =>
    names.map((name) => ({
      name,
      kind,
      args: [name],
      tier: matches(name, CONTRACTS) && kind === 'long' ? 'contracts' : tier,
    }))
  const {
    short = [],
    simulated = [],
    long = [],
  } = Object.groupBy(tests, (file) =>
    isLong(file) ? (matches(file, SIMULATED) ? 'simulated' : 'long') : 'short',
  )
  const groups = inSeries([CERTIFICATES, RENTED, ...GROUP_SETS.flatMap(({ groups }) => groups)]).map(
    (series) => lab(series),
  )
  return [
    { name: 'lint', kind: 'lint', args: [], tier: 'npm test' },
    ...files('short', short, 'npm test'),
    ...simulated.flatMap((file) =>
      files('simulated', [file], matches(file, SIMULATED_IN_SHARES) ? null : 'simulation'),
    ),
    ...files('long', long),
    ...globSync('test/**/*.trial.ts')
      .sort()
      .flatMap((file) => files(matchesGlob(file, LONE_TRIALS) ? 'lone trial' : 'trial', [file])),
    ...rowEntries(),
    ...groups.map((entry): Entry => (entry.name === 'lab readme' ? { ...entry, tier: 'contracts' } : entry)),
    { name: 'data-model', kind: 'lab', args: ['data-model', '--', ...SEEDS], tier: null },
    // The simulated world plays all sequences. These also need the real systemd, and what only the real Compose reads.
    replay('shutdowns'),
    replay('by-host'),
  ]
}

function matches(file: string, patterns: readonly string[]): boolean {
  return patterns.some((pattern) => matchesGlob(file, pattern))
}

function replay(name: string): Entry {
  const args = ['data-model', '--', '--replay', `test/data-model/sequences/${name}.txt`, '--no-shrink']
  return { name: `data-model ${name}`, kind: 'lab', args, tier: null }
}

function lab(played: readonly { name: string }[], ...flags: readonly string[]): Entry {
  const args = [...played.map(({ name }) => name), ...flags]
  return {
    name: `lab ${args.join(' ')}`,
    kind: played.some(({ name }) => LONE.includes(name)) ? 'lone lab' : 'lab',
    args: ['lab', '--', ...ONE_ROUND, ...args],
    tier: null,
  }
}

/** One set-up of Constellation plays each row. The rows of one set-up share its hosts, since those take longer to set up than most rows to play. */
function rowEntries(): readonly Entry[] {
  const compared = ROWS.filter(({ name }) => BESIDE_PEERS.includes(name))
  const others = Map.groupBy(
    ROWS.filter((row) => !compared.includes(row)),
    (row) => row.short ?? CONTENDERS.filter((contender) => plays(contender, row, false))[0].name,
  )
  return [
    lab(compared, '--contender', 'constellation', 'keepalived', 'keepalived-tuned'),
    ...[...others].map(([contender, rows]) => lab(rows, '--contender', contender)),
  ]
}

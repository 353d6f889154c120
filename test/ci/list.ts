/* The one list of all tests. It is derived from the files and from the lab, so that a new test cannot be forgotten. */
import { globSync } from 'node:fs'
import { matchesGlob } from 'node:path'
import { CERTIFICATES } from '../lab/certificates/play.ts'
import { GROUP_SETS } from '../lab/groups.ts'
import { RENTED } from '../lab/rented/play.ts'
import { ROWS } from '../lab/rows/all.ts'
import { isLong } from '../long.ts'

/** Something that passes or fails by itself. */
export interface Entry {
  /** A file, or `lab ` and what the lab plays. */
  readonly name: string
  readonly kind: 'lint' | 'short' | 'long' | 'trial' | 'row' | 'group' | 'data-model'
  /** Its arguments for the command of its kind. */
  readonly args: readonly string[]
  /** Each run plays it. */
  readonly isCore: boolean
}

/** These need only the Debian package of this machine's architecture. */
export const DEBIAN_TRIALS = 'test/packages/{cluster,debian,files,reboot,setup,socket}.trial.ts'
/** The long tests that each run plays: they guard consensus, the data of projects, and what earlier releases have stored. */
const CORE_FILES = [
  'test/{nemesis,sim,swim-sim}/**',
  'test/providers/{projects,floating-address}/**',
  'test/real/upgrade/**',
  'test/real/{pools,project-data*,project-runner,restic,standby-data}.test.ts',
  'test/real/{access,consul-api,guard,leader-faults,partition}.test.ts',
]
/** The seeds are fixed, so that a failure belongs to the commit. */
const SEEDS = ['--seed', '101', '--seeds', '6', '--minutes', '5', '--no-shrink']

/** Returns all entries, in the order in which they are played. Call it in the root of the repository. */
export function allEntries(): readonly Entry[] {
  const tests = globSync('test/**/*.test.ts').sort()
  const files = (kind: Entry['kind'], names: readonly string[]): Entry[] =>
    names.map((name) => ({
      name,
      kind,
      args: [name],
      isCore: kind === 'short' || CORE_FILES.some((pattern) => matchesGlob(name, pattern)),
    }))
  const lab = (kind: Entry['kind'], plays: readonly { name: string }[]): Entry[] =>
    plays.map(({ name }) => ({ name: `lab ${name}`, kind, args: [name], isCore: false }))
  const shortLab = (what: string, plays: readonly { name: string }[], isCore: boolean): Entry => ({
    name: `lab --short: ${what}`,
    kind: 'group',
    args: ['--short', ...plays.map(({ name }) => name)],
    isCore,
  })
  return [
    { name: 'lint', kind: 'lint', args: [], isCore: true },
    ...files(
      'short',
      tests.filter((file) => !isLong(file)),
    ),
    ...files('long', tests.filter(isLong)),
    ...files('trial', globSync('test/**/*.trial.ts').sort()),
    shortLab('groups', GROUP_SETS, true),
    shortLab('rows, certificates and rented', [...ROWS, CERTIFICATES, RENTED], false),
    ...lab('row', ROWS),
    ...lab('group', [CERTIFICATES, RENTED, ...GROUP_SETS.flatMap(({ groups }) => groups)]),
    { name: 'data-model', kind: 'data-model', args: SEEDS, isCore: true },
  ]
}

/* The one list of all tests. It is derived from the files and from the lab, so that a new test cannot be forgotten. */

import { globSync } from 'node:fs'
import { matchesGlob } from 'node:path'
import { CERTIFICATES } from '../lab/certificates/play.ts'
import { CONTENDERS } from '../lab/contenders/all.ts'
import { GROUP_SETS } from '../lab/groups.ts'
import { RENTED } from '../lab/rented/play.ts'
import { ROWS } from '../lab/rows/all.ts'
import { plays } from '../lab/run.ts'
import { isLong } from '../long.ts'

/** Something that passes or fails by itself. */
export interface Entry {
  /** A file, or `lab ` and what the lab plays. */
  readonly name: string
  readonly kind: 'lint' | 'short' | 'long' | 'trial' | 'lab' | 'data-model'
  /** Its arguments for the command of its kind. */
  readonly args: readonly string[]
  /** Each run plays it. */
  readonly isCore: boolean
}

/** These need only the Debian package of this machine's architecture. */
export const DEBIAN_TRIALS =
  'test/packages/{cluster,debian,files,forgotten-backups,generations,kernel,reboot,setup,socket}.trial.ts'
/** The long tests that each run plays: they guard consensus, the data of projects, and what earlier releases have stored. */
const CORE_FILES = [
  'test/{nemesis,sim,swim-sim,world}/**',
  'test/providers/{projects,floating-address}/**',
  'test/real/upgrade/**',
  'test/real/{pools,project-data*,project-runner,restic,standby-data}.test.ts',
  'test/real/{access,consul-api,guard,leader-faults,partition}.test.ts',
]
/** The rows that keepalived and Consul play too. */
const BESIDE_PEERS = ['loss', 'route', 'cable-holder']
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
  return [
    { name: 'lint', kind: 'lint', args: [], isCore: true },
    ...files(
      'short',
      tests.filter((file) => !isLong(file)),
    ),
    ...files('long', tests.filter(isLong)),
    ...files('trial', globSync('test/**/*.trial.ts').sort()),
    { ...lab(GROUP_SETS, '--short'), name: 'lab --short: groups', isCore: true },
    ...rowEntries(),
    ...[CERTIFICATES, RENTED, ...GROUP_SETS.flatMap(({ groups }) => groups)].map((group) => lab([group])),
    { name: 'data-model', kind: 'data-model', args: SEEDS, isCore: true },
    replay('shutdowns'),
    replay('includes'),
    replay('libraries'),
    replay('by-host'),
    replay('docker'),
    replay('confirm'),
    replay('every-host'),
    replay('configuration'),
    replay('regrouped'),
    replay('meddling'),
    replay('set-back'),
    replay('behind'),
    replay('logins'),
    replay('two-hosts', '--hosts', '2'),
  ]
}

/** Five minutes of seeds reach few operations on hosts, so the slow ones have sequences of their own. Those in a folder are played side by side. */
function replay(name: string, ...flags: readonly string[]): Entry {
  const files = globSync(`test/data-model/sequences/${name}{,/*}.txt`).sort()
  const args = ['--replay', ...files, '--no-shrink', ...flags]
  return { name: `data-model ${name}`, kind: 'data-model', args, isCore: false }
}

function lab(played: readonly { name: string }[], ...flags: readonly string[]): Entry {
  const args = [...played.map(({ name }) => name), ...flags]
  return { name: `lab ${args.join(' ')}`, kind: 'lab', args, isCore: false }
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

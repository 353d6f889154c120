import { isDeepStrictEqual } from 'node:util'
import { type ConfigProblem, formatProblem } from '../../config/errors.ts'
import type { Config, FoundValue } from '../../config/types.ts'
import { fromWritten, toWritten } from '../../config/written.ts'
import { clusterSetting, clusterSettings, groupOf } from './groups.ts'
import type { SettingsRecord } from './record.ts'
import { spoken } from './value-text.ts'

/** Stands where other values have their line, variable or flag. */
export const FROM_CLUSTER = 'cluster'

/** No node may ignore these, or a change of the leader would change the voters. */
const VOTING: readonly string[] = [
  'cluster.voters',
  'cluster.learners',
  'cluster.dead_voter_grace',
  'cluster.dead_learner_grace',
]

/** The configuration of a node under the settings of its cluster. */
export interface Effective {
  readonly config: Config
  /** The lines, variables and flags that say something else than the cluster. */
  readonly overridden: readonly ConfigProblem[]
  /** The values that this node leaves out, because it does not know them or they do not fit the others. */
  readonly unusable: readonly ConfigProblem[]
}

/** Cluster value, else the node's own, else the default. No record makes it throw: a node must be able to start. */
export function effectiveConfig(own: Config, record: SettingsRecord): Effective {
  const overridden: ConfigProblem[] = []
  const unusable: ConfigProblem[] = []
  const committed = Object.entries(record).filter(
    ([key]) => !own.cluster.ignoreSettings || VOTING.includes(key),
  )
  if (committed.length === 0) return { config: own, overridden, unusable }
  const found = new Map(own.origin.found)
  for (const [key, { value: written, setBy, setAt }] of committed) {
    const setting = clusterSetting(own.origin.schema, key)
    if (setting === undefined) {
      unusable.push({ where: null, key, what: 'is no setting of the cluster in this release', allowed: null })
      continue
    }
    const before = unusable.length
    const value = fromWritten(setting, written, unusable)
    if (unusable.length > before) continue
    const line = found.get(key)
    found.set(key, { value, where: FROM_CLUSTER })
    if (line === undefined || isDeepStrictEqual(line.value, value)) continue
    const what = `${spoken(toWritten(setting, line.value))} is overridden by the cluster's ${spoken(written)}, set by ${setBy} at ${setAt}`
    overridden.push({ where: line.where, key, what, allowed: null })
  }
  const conflicts = conflictsOf(own, found)
  for (const { key } of conflicts) found.delete(key ?? '')
  return { config: own.origin.remake(found).config, overridden, unusable: [...unusable, ...conflicts] }
}

/** One sentence for each thing that the operator of this node has to know. */
export function warningsOf({ config, overridden, unusable }: Effective): readonly string[] {
  const where = config.origin.found.get('cluster.ignore_settings')?.where
  return [
    ...overridden.map(formatProblem),
    ...unusable.map((problem) => `not applied: ${formatProblem(problem)}`),
    ...(config.cluster.ignoreSettings
      ? [`${where}: cluster.ignore_settings: this node does not follow the settings of the cluster`]
      : []),
  ]
}

/** What is wrong with the known settings of a record on a node that has none of them in its file, such as the next to join. */
export function problemsAlone(own: Config, record: SettingsRecord): readonly ConfigProblem[] {
  const found = new Map<string, FoundValue>()
  for (const setting of clusterSettings(own.origin.schema).filter(({ path }) => path in record)) {
    const unreadable: ConfigProblem[] = []
    const value = fromWritten(setting, record[setting.path]?.value, unreadable)
    if (unreadable.length === 0) found.set(setting.path, { value, where: FROM_CLUSTER })
  }
  return conflictsOf(own, found)
}

function conflictsOf(own: Config, found: ReadonlyMap<string, FoundValue>): readonly ConfigProblem[] {
  return own.origin.remake(found).problems.filter(({ key }) => clusterSetting(own.origin.schema, key ?? ''))
}

/** The settings in which two configurations differ. */
export function differences(one: Config, other: Config): readonly string[] {
  return [...one.origin.schema.settings.values()]
    .filter(({ read }) => !isDeepStrictEqual(read(one), read(other)))
    .map(({ path }) => path)
}

/**
 * As much of `wanted` as an agent that runs with `running` can take without a restart. A group waits as a whole while it is
 * turned on or off: a zone that is about to go must not be written with default values until then.
 */
export function withoutRestart(running: Config, wanted: Config): Config {
  const differing = differences(running, wanted)
  const { schema } = running.origin
  const waits = (path: string): boolean =>
    !schema.settings.get(path)?.reloadable ||
    groupOf(schema, path).switches.some((each) => differing.includes(each))
  if (!differing.some(waits)) return wanted
  const found = new Map<string, FoundValue>()
  for (const path of schema.settings.keys()) {
    const value = (waits(path) ? running : wanted).origin.found.get(path)
    if (value !== undefined) found.set(path, value)
  }
  return wanted.origin.remake(found).config
}

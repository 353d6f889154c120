import { isDeepStrictEqual } from 'node:util'
import type { Tree } from '../../../compose/tree.ts'
import { fieldOf, itemsOf } from '../../../compose/values.ts'
import type { LoadedProject } from '../load.ts'
import type { Remarks } from '../remark.ts'
import { SCHEDULE_KEYS } from '../schedules.ts'
import type { DomainSpec } from './domain.ts'
import { type DumpSpec, pairedDumps } from './dumps.ts'
import type { TimeOfDay } from './kinds.ts'
import { type Declared, type DeclaredIn, SettingsReader } from './reader.ts'
import {
  BACKUP_SETTINGS,
  DEPLOY_SETTINGS,
  defaultOf,
  POLICY_SETTINGS,
  SERVICE_SETTINGS,
  type TARGET_SETTINGS,
} from './table.ts'

export type { Declared }

/** What `x-constellation.services` says, by the name of the service. */
export type DeclaredServices = Readonly<Record<string, DeclaredIn<typeof SERVICE_SETTINGS>>>

/** The settings under `x-constellation.deploy`. An omitted setting is absent, and each time of day has its time zone filled in. */
export interface DeclaredDeploy extends Omit<DeclaredIn<typeof DEPLOY_SETTINGS>, 'domains'> {
  readonly where: string
  readonly domains?: Declared<readonly Declared<DomainSpec>[]>
  /** The backup settings; absent if the Compose files name no backup target. */
  readonly backup?: DeclaredBackup
  readonly services: DeclaredServices
}

/** The backup targets under `x-constellation.deploy.backup`, and the settings that apply to all of them. */
export interface DeclaredBackup {
  readonly where: string
  readonly targets: readonly DeclaredTarget[]
  readonly at?: Declared<Required<TimeOfDay>>
  readonly exclude?: Declared<readonly string[]>
  readonly dumps?: Declared<readonly DumpSpec[]>
}

/** One backup target under `x-constellation.deploy.backup`, with its settings. */
export interface DeclaredTarget extends DeclaredIn<typeof TARGET_SETTINGS> {
  readonly where: string
  readonly to: Declared<string>
}

const REPLACE_LIST = 'keep one of them; an override file replaces a list if you write !override before it'

/** Reads `x-constellation.deploy`; undefined if the Compose files lack that key. An empty key counts as present. */
export function declaredDeploy(loaded: LoadedProject, remarks: Remarks): DeclaredDeploy | undefined {
  const tree = fieldOf(loaded.project.root, 'x-constellation', 'deploy')
  if (tree === undefined) return undefined
  const reader = new SettingsReader(loaded.project.services.keys(), remarks)
  const { domains: domainSetting, ...table } = DEPLOY_SETTINGS
  const [zone, domains, entries] = [table.timezone.key, domainSetting.key, 'backup'].map((key) =>
    fieldOf(tree, key),
  )
  const timeZone =
    (zone && reader.value(table.timezone, zone, { name: 'deploy' })) ?? defaultOf(table.timezone)
  const settings = reader.settings(table, tree, {
    name: 'deploy',
    otherKeys: [domainSetting.key, 'backup'],
    timeZone,
  })
  const backup = entries && backupOf(reader, entries, timeZone)
  const services = Object.entries(declaredServices(loaded, remarks))
  return {
    where: tree.where,
    ...withoutAnyHost(settings),
    ...(domains && { domains: { where: domains.where, value: domainsOf(reader, domains) } }),
    ...(backup && { backup }),
    services: Object.fromEntries(services.map(([name, each]) => [name, withoutAnyHost(each)])),
  }
}

/** Reads `x-constellation.services`. It leaves out the services that a profile has turned off, and those that only have a schedule. */
export function declaredServices({ project, services }: LoadedProject, remarks: Remarks): DeclaredServices {
  const reader = new SettingsReader(project.services.keys(), remarks)
  return Object.fromEntries(
    reader
      .byService(fieldOf(project.root, 'x-constellation', 'services'), 'services: {web: {copies: 3}}')
      .map(
        ([name, tree]) =>
          [name, reader.settings(SERVICE_SETTINGS, tree, { name, otherKeys: SCHEDULE_KEYS })] as const,
      )
      .filter(([name, settings]) => services.has(name) && Object.keys(settings).length > 0),
  )
}

/** Turns `standby: any` into `standby: true`, which means the same when `x-constellation.deploy` defines all settings. */
function withoutAnyHost<Lines extends DeclaredServices[string]>(lines: Lines): Lines {
  return lines.standby?.value === 'any' ? { ...lines, standby: { ...lines.standby, value: true } } : lines
}

function domainsOf(reader: SettingsReader, list: Tree): readonly Declared<DomainSpec>[] {
  const domains = new Map<string, Declared<DomainSpec>>()
  for (const item of itemsOf(list)) {
    const value = reader.value(DEPLOY_SETTINGS.domains, item, { name: 'deploy' })
    if (value === undefined) continue
    const earlier = domains.get(value.name)
    if (earlier === undefined) domains.set(value.name, { value, where: item.where })
    else if (!isDeepStrictEqual(earlier.value, value))
      reader.remarks.refuse(item.where, `${earlier.where} has this domain too`, REPLACE_LIST)
  }
  return [...domains.values()]
}

function backupOf(reader: SettingsReader, list: Tree, timeZone: string): DeclaredBackup | undefined {
  const { remarks } = reader
  const targets = new Map<string, DeclaredTarget>()
  const entries = itemsOf(list).map((tree) => {
    const { at, exclude, dump, load, to, ...target } = reader.settings(BACKUP_SETTINGS, tree, {
      name: 'backup',
      timeZone,
    })
    const earlier = to && targets.get(to.value)
    if (earlier) remarks.refuse(tree.where, `${earlier.where} has this target too`, REPLACE_LIST)
    else if (to) targets.set(to.value, { where: tree.where, to, ...target })
    else if (tree.kind === 'map' && !tree.entries.has(BACKUP_SETTINGS.to.key))
      remarks.refuse(tree.where, 'this backup has no target', 'add one, such as "to: n3"')
    return { at, exclude, dump, load }
  })
  const agreed = <Field extends keyof typeof POLICY_SETTINGS>(field: Field): (typeof entries)[0][Field] => {
    const [first, ...others] = entries.map((entry) => entry[field]).filter(Boolean)
    const other = others.find((each) => !isDeepStrictEqual(each?.value, first?.value))
    if (other)
      remarks.refuse(
        other.where,
        `"${POLICY_SETTINGS[field].key}" applies to all targets, and differs from ${first?.where}`,
        'write it in one entry only',
      )
    return first
  }
  const [at, exclude, dump, load] = [agreed('at'), agreed('exclude'), agreed('dump'), agreed('load')]
  const dumps = pairedDumps(dump?.value ?? [], load?.value ?? [])
  if (load && dumps === null)
    remarks.refuse(load.where, 'each "load" needs a "dump" for the same service', '')
  if (targets.size === 0) return undefined
  return {
    where: list.where,
    targets: [...targets.values()],
    ...(at && { at: { ...at, value: { timeZone, ...at.value } } }),
    ...(exclude && { exclude }),
    ...(dump && dumps && { dumps: { where: dump.where, value: dumps } }),
  }
}

/** The placement settings in a Compose file that both the whole project and a single service can have. */
export type PlacementLines = DeclaredDeploy['services'][string]

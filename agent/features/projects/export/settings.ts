import { isDeepStrictEqual } from 'node:util'
import { resolveDomain } from '../../../../providers/projects/domains/resolve.ts'
import type { BackupPolicy, DatabaseDump } from '../../../../providers/projects/model/backups/policy.ts'
import { splitOf } from '../../../../providers/projects/model/groups.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { routingOf, without } from '../../../../providers/projects/model/record.ts'
import type { DomainRoute } from '../../../../providers/projects/model/routing.ts'
import type { LoadedService } from '../../../../providers/projects/spec/load.ts'
import type { DomainSpec } from '../../../../providers/projects/spec/settings/domain.ts'
import { STORED_DUMP } from '../../../../providers/projects/spec/settings/dumps.ts'
import { settingsOfRecord } from '../../../../providers/projects/spec/settings/project-settings.ts'
import type { ValuesIn } from '../../../../providers/projects/spec/settings/reader.ts'
import {
  BACKUP_SETTINGS,
  DEPLOY_SETTINGS,
  defaultOf,
  SERVICE_SETTINGS,
  type Settings,
} from '../../../../providers/projects/spec/settings/table.ts'

/* Finds the lines that give a project the settings that it has now. */

type ServiceValues = ValuesIn<typeof SERVICE_SETTINGS>

/** The settings of a project that an export must write out, because they differ from the defaults. */
export interface ExportedSettings {
  readonly deploy: ValuesIn<typeof DEPLOY_SETTINGS>
  readonly backup: readonly ValuesIn<typeof BACKUP_SETTINGS>[]
  readonly services: ReadonlyMap<string, ServiceValues>
}

/**
 * Returns the settings of a project to export, without any secret.
 * @param records all service groups of the project
 * @param written the services in its Compose files
 */
export function exportedSettings(
  main: Project,
  records: readonly Project[],
  policy: BackupPolicy | undefined,
  written: readonly LoadedService[],
): ExportedSettings {
  const shapes = splitOf(main)?.groups ?? [{ name: main.name, placed: [] }]
  const groups = shapes.flatMap(({ name, placed }) =>
    records
      .filter((record) => record.name === name)
      .map((record) => ({ placed, ...settingsOfRecord(record) })),
  )
  const rest = groups.find(({ placed }) => placed.length === 0)
  const general = rest ? placementOf(rest, {}) : {}
  const routing = routingOf(main)
  const ofProject = withoutDefaults(DEPLOY_SETTINGS, {
    ...without(settingsOfRecord(main), ...(Object.keys(SERVICE_SETTINGS) as (keyof ServiceValues)[])),
    domains: routing?.domains.map((route) => shortestDomain(route, written)),
    standbyInclude: [...new Set(groups.flatMap(({ standbyInclude = [] }) => standbyInclude))],
    standbyExclude: [...new Set(groups.flatMap(({ standbyExclude = [] }) => standbyExclude))],
    takeover: groups.find(({ takeover }) => takeover === 'manual')?.takeover,
    confirmWrites: groups.some(({ confirmWrites }) => confirmWrites),
  })
  const services = groups.flatMap((group) => {
    const own = placementOf(group, general)
    // A separately placed service gets at least an `on` setting in the export; without any, it would lose its own service group.
    const values = Object.keys(own).length > 0 ? own : { on: group.on }
    return group.placed.map((service) => [service, values] as const)
  })
  return {
    deploy: { ...ofProject, ...general, unpublish: routing?.unpublish },
    backup: policy ? backupEntries(policy) : [],
    services: new Map(services),
  }
}

/** Returns the placement settings to export for a service group. @param general those of the whole project, some of which a service inherits */
function placementOf(group: ServiceValues, general: ServiceValues): ServiceValues {
  const { on, once, failback, standby } = group
  const implied = on?.kind === 'nodes' && !once ? on.nodes.length : 1
  const table = { ...SERVICE_SETTINGS, copies: { ...SERVICE_SETTINGS.copies, byDefault: String(implied) } }
  return {
    ...withoutDefaults(table, group),
    ...(general.once && { once }),
    ...(general.failback && { failback }),
    ...(general.standby && { standby }),
  }
}

/** Returns the shortest form of a domain that leads to the same service and port on a new cluster, which knows only the Compose files. */
function shortestDomain(route: DomainRoute, written: readonly LoadedService[]): DomainSpec {
  const { name, service, port } = route
  const leadsThere = (spec: DomainSpec): boolean =>
    isDeepStrictEqual(resolveDomain(spec, undefined, written), route)
  return [{ name }, { name, service }].find(leadsThere) ?? { name, service, port }
}

function backupEntries({ targets, anchorMs, at, excludes, dumps }: BackupPolicy): ExportedSettings['backup'] {
  const anchor = new Date(anchorMs)
  const ofAll = {
    at: at ?? { hour: anchor.getUTCHours(), minute: anchor.getUTCMinutes(), timeZone: 'UTC' },
    exclude: excludes,
    dump: dumps.map((dump) => [dump.service, specOf(dump)] as const),
  }
  return targets.map((target, index) =>
    withoutDefaults(BACKUP_SETTINGS, {
      to: target.address,
      every: target.everyMs ?? 'never',
      keep: target.keep,
      verifyEvery: target.verifyEveryMs ?? 'never',
      secret: target.secret ?? undefined,
      hostKey: target.hostKey ?? undefined,
      passwordSecret: target.passwordSecret,
      ...(index === 0 && ofAll),
    }),
  )
}

function specOf({ recipe, files }: DatabaseDump): string {
  return recipe === 'command' ? STORED_DUMP : [recipe, ...files.slice(0, 1)].join(':')
}

function withoutDefaults<Table extends Settings>(
  table: Table,
  values: NoInfer<ValuesIn<Table>>,
): ValuesIn<Table> {
  const needed = Object.entries(table).flatMap(([field, { byDefault, ...setting }]) => {
    const value = values[field]
    const implied = byDefault === undefined ? [] : defaultOf({ ...setting, byDefault })
    return value === undefined || isDeepStrictEqual(value, implied) ? [] : [[field, value]]
  })
  return Object.fromEntries(needed)
}

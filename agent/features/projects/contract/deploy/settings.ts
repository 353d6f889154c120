/*
 * How `ProjectSettings` travel in a request. The settings named in this file have fields of their own, which earlier releases understand.
 * Every other setting travels in `settings` under its key, so a new setting needs no change here.
 */

import { refused } from '../../../../../providers/projects/model/errors.ts'
import { printable } from '../../../../../providers/projects/spec/remark.ts'
import { type DomainSpec, parseDomain } from '../../../../../providers/projects/spec/settings/domain.ts'
import { BadValue, DOMAIN } from '../../../../../providers/projects/spec/settings/kinds.ts'
import {
  type ProjectSettings,
  resetValue,
  SETTING_FIELDS,
  type ServiceSettings,
} from '../../../../../providers/projects/spec/settings/project-settings.ts'
import {
  placementRequestOf,
  type ServiceRequest,
  serviceRequestOf,
} from '../../../../../providers/projects/spec/settings/requests.ts'
import type { Setting } from '../../../../../providers/projects/spec/settings/table.ts'
import { given } from '../../../../../runtime/json.ts'
import { badRequest } from '../../../../http/base/errors.ts'
import type { DeployRequest } from './request.ts'

/** The fields of a deploy request that hold project settings. */
export type SettingFields = Pick<
  DeployRequest,
  | 'placement'
  | 'services'
  | 'ungroup'
  | 'standby'
  | 'domains'
  | 'forward'
  | 'allowUnset'
  | 'autoUpdate'
  | 'healthyWithinMs'
  | 'settings'
>

/** Reads the project settings from a deploy request. @throws HttpError 400 for a wrong value; ProjectError `PRJ_REFUSED` as `standbySetting` */
export function settingsOfRequest(request: SettingFields): ProjectSettings {
  const { placement = {}, standby = {}, domains = {}, services, forward, autoUpdate } = request
  const ofService = ({ isOnce, failsBack, address, ...same }: ServiceRequest): ServiceSettings =>
    given({ ...same, once: isOnce, failback: failsBack, address: address === '' ? null : address })
  return given({
    ...ofService(placement),
    services:
      services && Object.fromEntries(Object.entries(services).map(([name, each]) => [name, ofService(each)])),
    ungroup: request.ungroup,
    standby: standbySetting(standby.isWanted, standby.on),
    standbyInclude: standby.includes,
    standbyExclude: standby.excludes,
    takeover: standby.takeover,
    confirmWrites: standby.confirmsWrites,
    domains: domains.add?.map(readDomain),
    removedDomains: domains.remove?.map((text) => (text === 'all' ? text : readDomain(text).name)),
    middlewares: domains.middlewares?.length === 0 ? null : domains.middlewares,
    unpublish: domains.unpublish,
    forward: forward?.length === 0 ? null : forward,
    allowUnset: request.allowUnset,
    autoUpdate: autoUpdate === false ? null : autoUpdate,
    healthyWithin: request.healthyWithinMs,
    ...Object.fromEntries(
      Object.entries(request.settings ?? {}).map(([key, text]) => readSetting(key, text)),
    ),
  })
}

/** Converts project settings into fields of a deploy request. Empty fields are omitted, because an older agent rejects fields that it does not know. */
export function requestFieldsOf(settings: ProjectSettings): SettingFields {
  const { on, copies, cpu, once, failback, address, services, ungroup, ...notPlacing } = settings
  const { standby, standbyInclude, standbyExclude, takeover, confirmWrites, ...notOfStandby } = notPlacing
  const { domains, removedDomains, middlewares, unpublish, ...notOfDomains } = notOfStandby
  const { forward, allowUnset, autoUpdate, healthyWithin, ...others } = notOfDomains
  const unlessEmpty = (fields: object): object | undefined =>
    Object.keys(given(fields)).length > 0 ? given(fields) : undefined
  const texts = SETTING_FIELDS.map(([field, { key, kind, many }]) => {
    const value = (others as ProjectSettings)[field]
    const print = (one: unknown): string => String(kind.print(one))
    return [key, value == null ? value : many ? (value as readonly unknown[]).map(print) : print(value)]
  })
  return given({
    placement: placementRequestOf({ on, copies, cpu, once, failback, address }),
    services: unlessEmpty(
      Object.fromEntries(
        Object.entries(services ?? {}).map(([name, each]) => [name, serviceRequestOf(each)]),
      ),
    ),
    ungroup,
    standby: unlessEmpty({
      ...(typeof standby === 'string' ? { on: standby } : { isWanted: standby }),
      ...{ takeover, confirmsWrites: confirmWrites, includes: standbyInclude, excludes: standbyExclude },
    }),
    domains: unlessEmpty({
      ...{ add: domains?.map(DOMAIN.print), remove: removedDomains, unpublish },
      middlewares: middlewares === null ? [] : middlewares,
    }),
    forward: forward === null ? [] : forward,
    allowUnset,
    autoUpdate: autoUpdate === null ? false : autoUpdate,
    healthyWithinMs: healthyWithin,
    settings: unlessEmpty(Object.fromEntries(texts)),
  }) as SettingFields
}

/** Merges the flags `--standby` and `--standby-on` into the single setting `standby`. @throws ProjectError `PRJ_REFUSED` if they disagree */
export function standbySetting(
  isWanted: boolean | undefined,
  on: string | undefined,
): ProjectSettings['standby'] {
  if (isWanted === false && on !== undefined)
    throw refused('--no-standby and --standby-on exclude each other', 'leave out one of them')
  return on ?? isWanted
}

function readDomain(text: string): DomainSpec {
  const domain = parseDomain(text)
  if (typeof domain === 'string') throw badRequest(`the domain "${printable(text)}" is wrong; ${domain}`)
  return domain
}

/** Parses one entry of a deploy request's `settings` into its field and value. No error echoes the value, which may be a password by mistake. */
function readSetting(key: string, text: string | readonly string[] | null): readonly [string, unknown] {
  const [field, setting] = SETTING_FIELDS.find(([, each]) => each.key === key && each.flag) ?? []
  if (!field || !setting) throw badRequest(`a request cannot change a setting "${printable(key)}"`)
  try {
    return [field, readValue(setting, text)]
  } catch (error) {
    throw error instanceof BadValue ? badRequest(`the setting "${key}" is wrong. ${error.message}`) : error
  }
}

function readValue(setting: Setting, text: string | readonly string[] | null): unknown {
  const { kind, many, negation, byDefault } = setting
  if (text === null && (negation ?? byDefault) === undefined) throw new BadValue('It needs a value.')
  if (text === null) return resetValue(setting)
  return many ? [text].flat().map((each) => kind.parse(each)) : kind.parse([text].flat().join())
}

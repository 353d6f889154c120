/* The flags of `deploy` for the entries of `DEPLOY_SETTINGS`. An entry with a `flag` gets its flag without a change here. */

import { Option } from 'commander'
import type { DomainSpec } from '../../../../../providers/projects/spec/settings/domain.ts'
import { parseDomain } from '../../../../../providers/projects/spec/settings/domain.ts'
import type { ProjectSettings } from '../../../../../providers/projects/spec/settings/project-settings.ts'
import {
  resetValue,
  SETTING_FIELDS,
} from '../../../../../providers/projects/spec/settings/project-settings.ts'
import { DEPLOY_SETTINGS as SETTINGS } from '../../../../../providers/projects/spec/settings/table.ts'
import { nonEmpty, repeated } from '../../../../cli/argument-values.ts'
import { onlyInFullHelp } from '../../../../cli/help/marks.ts'
import { standbySetting } from '../../contract/deploy/settings.ts'
import { negationOf, optionOf, parsedOption, parserOf } from '../setting-options.ts'
import type { ByService } from '../values.ts'
import { byService } from '../values.ts'
import type { DomainOptions } from './domains.ts'

/** The `deploy` flags that do not map one to one to a project setting. The parsed options also have a field for each other flag. */
export interface SettingFlags extends DomainOptions {
  readonly ungroup?: boolean
  readonly standby?: boolean
  readonly standbyOn?: ByService<string>
}

type Field = keyof typeof SETTINGS
type Parser = (text: string, earlier: never) => unknown

/** The project settings whose flags `deploy --help` shows. `help --all` shows every one. */
const COMMON: readonly Field[] = ['domains', 'on', 'standby']
/** Custom parsers for the `deploy` flags whose values are not parsed as the table of project settings prescribes. */
const PARSERS: Readonly<Partial<Record<Field, Parser>>> = {
  // Domains and update windows are validated later, because Commander echoes a value that it refuses, which may be a password by mistake.
  domains: repeated,
  autoUpdate: nonEmpty,
  forward: (text, earlier: readonly string[] = []) => parserOf(SETTINGS.forward)([...earlier, text].join()),
  on: byService(parserOf(SETTINGS.on)),
  copies: byService(parserOf(SETTINGS.copies)),
  address: byService(parserOf(SETTINGS.address)),
}

/** Returns the `deploy` flag of each project setting, along with the flags that reset a setting. */
export function settingFlags(): readonly Option[] {
  const ofTable = SETTING_FIELDS.flatMap(([field, { flag, negation, ...setting }]) => {
    if (flag === undefined) return []
    const option = optionOf({ ...setting, flag }, PARSERS[field] as never)
    const options = negation ? [option, negationOf({ ...setting, flag, negation })] : [option]
    return COMMON.includes(field) ? options : options.map(onlyInFullHelp)
  })
  const others = [
    parsedOption('--remove-domain <domain>', 'stop routing this host name, or all; repeatable', repeated),
    parsedOption(
      '--standby-on <node>',
      'as --standby, on this host; any lets the cluster choose again; db=n2 for one service; repeatable',
      byService(nonEmpty),
    ),
    new Option('--ungroup', 'forget which services earlier deploys have placed'),
  ]
  return [...ofTable, ...others.map(onlyInFullHelp)]
}

/** Returns the project settings that the `deploy` flags ask for. Call `checkDomains` first. @throws ProjectError `PRJ_REFUSED` if flags disagree */
export function settingsOfFlags(options: SettingFlags): ProjectSettings {
  const sections = new Map<string, Record<string, unknown>>([['', {}]])
  const set = (field: string, value: unknown): void => {
    // A flag such as `--on db=n1` is parsed into a map by service name, in which the key '' stands for the whole project.
    for (const [service, own] of value instanceof Map ? value : [['', value]])
      sections.getOrInsert(service, {})[field] = own
  }
  for (const [field, setting] of SETTING_FIELDS) {
    const value = setting.flag && Reflect.get(options, new Option(setting.flag).attributeName())
    set(field, value === false ? resetValue(setting) : value)
  }
  if (options.standbyOn) set('standby', options.standbyOn)
  const { '': project, ...services } = Object.fromEntries(sections)
  return {
    ...project,
    standby: standbySetting(options.standby, options.standbyOn?.get('')),
    domains: options.domain?.map((text) => parseDomain(text) as DomainSpec),
    removedDomains: options.removeDomain,
    ungroup: options.ungroup,
    services,
  }
}

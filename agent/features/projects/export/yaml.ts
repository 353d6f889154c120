import type { Tree } from '../../../../providers/compose/tree.ts'
import { fieldOf } from '../../../../providers/compose/values.ts'
import { settingLine, yamlText } from '../../../../providers/projects/spec/settings/print.ts'
import {
  BACKUP_SETTINGS,
  DEPLOY_SETTINGS,
  SERVICE_SETTINGS,
  type Settings,
} from '../../../../providers/projects/spec/settings/table.ts'
import type { ExportedSettings } from './settings.ts'

/**
 * Returns the lines of `x-constellation` for an override file.
 * @param earlier that key in the files that it overrides, whose settings must not be merged with these
 */
export function keyLines({ deploy, backup, services }: ExportedSettings, earlier?: Tree): readonly string[] {
  const entries = backup.map((entry) => linesOf(BACKUP_SETTINGS, entry))
  const targets = entries.length === 1 ? entries.flat() : entries.flatMap(listItem)
  const settings = [...linesOf(DEPLOY_SETTINGS, deploy), ...block('backup:', targets)]
  const head = fieldOf(earlier, 'deploy') ? 'deploy: !override' : 'deploy:'
  const written = fieldOf(earlier, 'services')
  const names = new Set([...services.keys(), ...(written?.kind === 'map' ? written.entries.keys() : [])])
  // A service is overridden line by line, so that its schedule stays where the user has written it.
  const ofServices = [...names]
    .sort()
    .flatMap((name) =>
      block(
        `${yamlText(name)}:`,
        linesOf(SERVICE_SETTINGS, services.get(name) ?? {}, fieldOf(written, name)),
      ),
    )
  return block('x-constellation:', [
    ...(settings.length > 0 ? block(head, settings) : [`${head} {}`]),
    ...block('services:', ofServices),
  ])
}

function linesOf(
  table: Settings,
  values: Readonly<Record<string, unknown>>,
  earlier?: Tree,
): readonly string[] {
  return Object.entries(table).flatMap(([field, setting]) => {
    const written = fieldOf(earlier, setting.key)
    if (values[field] === undefined) return written ? `${setting.key}: !reset null` : []
    const line = settingLine(setting, values[field])
    return written?.kind === 'list' ? line.replace(': [', ': !override [') : line
  })
}

function block(head: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : [head, ...lines.map((line) => `  ${line}`)]
}

function listItem(lines: readonly string[]): readonly string[] {
  return lines.map((line, index) => `${index === 0 ? '-' : ' '} ${line}`)
}

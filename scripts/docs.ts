import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { envName, SETTING_PATHS, SETTINGS, type SettingPath } from '../agent/config/schema.ts'
import { withCodes } from './findings-page.ts'

/** The lines around the table of settings in docs/reference/configuration.md. */
const BEGIN = '<!-- settings: begin, written by scripts/docs.ts -->'
const END = '<!-- settings: end -->'

/** The file that holds the table. */
const CONFIGURATION_FILE = join(import.meta.dirname, '../docs/reference/configuration.md')

/** Every setting of the agent as a Markdown table, in the order of the schema, without a newline at the end. */
export function settingsTable(): string {
  return [
    '| Setting | Class | Flag | Variable | Default | Reload | Meaning |',
    '|---|---|---|---|---|---|---|',
    ...SETTING_PATHS.map((path) => `| ${cells(path).map(escapePipes).join(' | ')} |`),
  ].join('\n')
}

/**
 * The text of docs/reference/configuration.md with an up-to-date table.
 * @throws Error unless the text has both lines around the table, once each and in order
 */
export function withSettingsTable(text: string): string {
  const [before = '', rest, ...more] = text.split(BEGIN)
  const [, after, ...others] = rest?.split(END) ?? []
  if (after === undefined || more.length > 0 || others.length > 0) {
    throw new Error(
      `docs/reference/configuration.md needs the line ${BEGIN} and after it the line ${END}, once each`,
    )
  }
  return `${before}${BEGIN}\n${settingsTable()}\n${END}${after}`
}

function cells(path: SettingPath): readonly string[] {
  const { kind, default: fallback, flag, doc, reloadable } = SETTINGS[path]
  return [
    `\`${path}\``,
    SETTINGS[path].class ?? 'node',
    flag === undefined ? '' : `\`${flag}\``,
    `\`${envName(path)}\``,
    fallback,
    reloadable ? 'yes' : 'restart',
    `${doc} Allowed: ${kind.allowed}.`,
  ]
}

/** A pipe ends a cell, even inside code. */
function escapePipes(text: string): string {
  return text.replaceAll('|', '\\|')
}

if (import.meta.main) {
  const findings = join(import.meta.dirname, '../docs/reference/findings.md')
  writeFileSync(findings, withCodes(readFileSync(findings, 'utf8')))
  writeFileSync(CONFIGURATION_FILE, withSettingsTable(readFileSync(CONFIGURATION_FILE, 'utf8')))
}

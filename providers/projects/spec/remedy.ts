/*
 * Remedies as data, and the one place that words them. A sentence names a setting or a command through these functions, because a
 * project with `x-constellation.deploy` refuses the flags that any other project needs.
 */

import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { shellQuote } from '../../../runtime/shell-quote.ts'
import type { Amendment, OptionUse } from '../model/amendment.ts'
import { type Advice, type Fix, ProjectError, type Wording } from '../model/errors.ts'
import { commandFix, commandLine, commandWords } from './command-line.ts'
import type { BACKUP_SETTINGS, DEPLOY_SETTINGS, Setting, ValueOf } from './settings/table.ts'

// The settings table and its parsers load on first use, because an idle agent imports this file and would otherwise hold them in memory.
const tableModule = onFirstUse<typeof import('./settings/table.ts')>(import.meta, './settings/table.ts')
const printModule = onFirstUse<typeof import('./settings/print.ts')>(import.meta, './settings/print.ts')

/** The project that advice is worded for: its record, or a deploy's analysis. `declared` means that its Compose file holds its settings. */
export type Advised = { readonly declared?: { readonly where: string } | undefined } | null | undefined

type Field = keyof typeof DEPLOY_SETTINGS
type Named = Field | keyof typeof BACKUP_SETTINGS | 'standbyOn'

/** A template tag that builds advice to the user from text, settings and commands: advice`deploy with ${setTo('once', false)}`. */
export function advice(texts: TemplateStringsArray, ...values: readonly unknown[]): Advice {
  return joinAdvice(texts.flatMap((text, at) => (at < values.length ? [text, values[at]] : [text])))
}

/** Joins texts and pieces of advice into one, in both wordings: for CLI flags and for lines of the Compose file. */
export function joinAdvice(parts: readonly unknown[], separator = ''): Advice {
  const all = parts.map((each) => (isAdvice(each) ? each : either(String(each), String(each))))
  const [asFlags, asLines] = [all.map((each) => each.asFlags), all.map((each) => each.asLines)]
  const fixes = all.flatMap((each) => each.fixes)
  return either(asFlags.join(separator), asLines.join(separator), fixes)
}

/** Builds advice with two wordings: one for projects configured by CLI flags, and one for those configured in their Compose file. */
export function either(forFlags: Wording, forFile: Wording, fixes = fixesOf(forFlags)): Advice {
  const [asFlags, asLines] = [String(forFlags), isAdvice(forFile) ? forFile.asLines : forFile]
  return { asFlags, asLines, fixes, toString: () => asFlags }
}

/** Returns advice to give a setting of the project or of one service a value. Null removes a setting that has no default. */
export function setTo<Name extends Field>(
  field: Name,
  value: ValueOf<(typeof DEPLOY_SETTINGS)[Name]> | null,
  service?: string,
): Advice {
  const entry: Setting = entries()[field]
  const print = (one: unknown): string => String(entry.kind.print(one))
  const text = value === null ? null : entry.many ? (value as readonly unknown[]).map(print) : print(value)
  const fixes = [{ settings: { [entry.key]: text }, ...(service !== undefined && { service }) }]
  const line =
    value === null ? `no \`${entry.key}:\`` : `\`${printModule().settingLine<Setting>(entry, value)}\``
  return either(flagWords(fixes).map(shellQuote).join(' '), line + under(service), fixes)
}

/** Names a setting in advice, as a flag or a Compose key, without a concrete value. @param example a placeholder, such as HOST */
export function setting(field: Named, example?: string, service?: string): Advice {
  const { key, flag = key, many }: Setting = entries()[field]
  const [option = '', takesValue] = flag.split(' ')
  if (example === undefined) return either(option, `\`${key}:${takesValue ? '' : ' true'}\``)
  // A whole line for a list would replace the items that the file has already.
  if (many === 'list') return either(`${option} ${example}`, `\`${example}\` in the list \`${key}:\``)
  if (many === 'by-service')
    return either(`${option} ${service}=${example}`, `\`${key}: { ${service}: ${example} }\``)
  return either(
    `${option} ${service ? `${service}=` : ''}${example}`,
    `\`${key}: ${example}\`${under(service)}`,
  )
}

/** Wraps a CLI flag in backticks, as the messages about diagnosed problems (findings) show flags. */
export function inCode(flag: Advice): Advice {
  return either(advice`\`${flag}\``, flag)
}

/** Advises a deploy with these settings, as in advice`name its hosts with ${deploying(setting('on'))}`. */
export function deploying(...settings: readonly Advice[]): Advice {
  return either(
    advice`\`sudo constellation deploy ${joinAdvice(settings, ' ')}\``,
    advice`${joinAdvice(settings, ' and ')} in the file`,
  )
}

/** Suggests a `constellation` command: command`projects move ${name} HOST`. Each value is one argument, and a list is several. */
export function command(
  texts: TemplateStringsArray,
  ...values: readonly (string | readonly string[])[]
): Advice {
  const line = commandLine(texts, ...values)
  return either(line, line, [commandFix(commandWords(texts, values))])
}

/** Returns the command-line arguments of `deploy` that apply the setting changes in `fixes`. */
export function flagWords(fixes: readonly Fix[]): readonly string[] {
  return fixes
    .flatMap(usesOf)
    .flatMap(({ option, value }) => (value === undefined ? option : [option, value]))
}

/** Returns the suggestion (`Amendment`) to repeat a refused deploy with the flags for `settings` added. */
export function amending(...settings: readonly Advice[]): Amendment {
  return { add: fixesOf(...settings).flatMap(usesOf) }
}

/** Returns the long option of a setting, such as `--domain`. */
export function longOptionOf(field: Named): string {
  return setting(field).asFlags
}

/** Renders advice with flags or Compose keys, whichever the project uses. Use it for a text that is stored, or sent to another host. */
export function textFor(project: Advised, text: Wording): string {
  return isAdvice(text) && project?.declared ? text.asLines : String(text)
}

/** Returns the machine-readable fixes (settings and commands) contained in pieces of advice, in order and without duplicates. */
export function fixesOf(...texts: readonly unknown[]): readonly Fix[] {
  const all = texts.flatMap((each) => (isAdvice(each) ? each.fixes : []))
  return [...new Map(all.map((each) => [JSON.stringify(each), each])).values()]
}

/** An error, warning or diagnosed problem whose advice has been rendered as plain strings. */
type Worded<Draft> = {
  [Name in keyof Draft]: Advice extends Draft[Name] ? Exclude<Draft[Name], Advice> : Draft[Name]
} & { fixes?: readonly Fix[] }

/** Renders the advice in an error or warning with flags or Compose keys, as the project needs, and adds machine-readable `fixes`. */
export function worded<Draft extends object>(project: Advised, draft: Draft): Worded<Draft> {
  const fields = Object.entries(draft).map(([name, each]) => [
    name,
    isAdvice(each) ? textFor(project, each) : each,
  ])
  const { remedy, message } = draft as Readonly<Record<string, unknown>>
  const fixes = fixesOf(remedy, message)
  return { ...Object.fromEntries(fields), ...(fixes.length > 0 && { fixes }) }
}

/** Renders a deploy's error. If the Compose file holds the settings, it points to that key and drops suggested flags, which would be refused. */
export function wordedRefusal<
  Draft extends { readonly where: string | null; readonly amendment?: Amendment },
>(project: Advised, draft: Draft): Worded<Draft> {
  if (!project?.declared) return worded(project, draft)
  const { amendment, ...rest } = draft
  const options = Object.keys(entries())
    .map((field) => longOptionOf(field as Field))
    .flatMap((option) => [option, negationOf(option)])
  const uses = [...(amendment?.add ?? []), ...(amendment?.drop ?? [])]
  const namesLine = Object.values(draft).some((each) => isAdvice(each) && each.asFlags !== each.asLines)
  const where = draft.where || (namesLine ? project.declared.where : draft.where)
  return worded(project, {
    ...(uses.some(({ option }) => options.includes(option)) ? rest : draft),
    where,
  } as Draft)
}

/** Returns an error's message followed by its remedy, for quoting in the refusal of a deploy. */
export function sentenceOf({ wording: { message, remedy } }: ProjectError): Wording {
  return remedy ? advice`${message}; ${remedy}` : message
}

/** Returns a thrown error with its advice rendered with flags or Compose keys, whichever the project uses. */
export function errorFor(project: Advised, error: unknown): unknown {
  if (!(error instanceof ProjectError) || !Object.values(error.wording).some(isAdvice)) return error
  const { message, remedy } = worded(project, error.wording)
  return new ProjectError(error.code, message, { remedy })
}

function entries(): Readonly<Record<Named, Setting>> {
  const { DEPLOY_SETTINGS: deploy, BACKUP_SETTINGS: backup } = tableModule()
  return { ...deploy, ...backup, standbyOn: { ...deploy.standby, flag: '--standby-on <node>' } }
}

function usesOf({ settings = {}, service }: Fix): readonly OptionUse[] {
  return Object.entries(settings).flatMap(([key, text]) => {
    const { flag = key } = Object.values(entries()).find((each) => each.key === key) ?? {}
    const [option = '', takesValue] = flag.split(' ')
    if (text === null || (!takesValue && text === 'false')) return { option: negationOf(option) }
    const isStandbyHost = key === entries().standby.key && (text !== 'true' || service !== undefined)
    if (!takesValue && !isStandbyHost) return { option }
    const values = [text === 'true' && isStandbyHost ? 'any' : text].flat()
    return values.map((each) => ({
      option: isStandbyHost ? longOptionOf('standbyOn') : option,
      value: service === undefined ? each : `${service}=${each}`,
    }))
  })
}

function negationOf(option: string): string {
  return `--no-${option.slice(2)}`
}

function under(service: string | undefined): string {
  return service === undefined ? '' : ` under x-constellation.services.${service}`
}

function isAdvice(value: unknown): value is Advice {
  return typeof value === 'object' && value !== null && 'asLines' in value
}

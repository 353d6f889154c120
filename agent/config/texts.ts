import { suggest } from '../../runtime/suggest.ts'
import { type ConfigProblem, quoteValue } from './errors.ts'
import { envName } from './schema.ts'
import type { KnownSetting, Schema } from './types.ts'
import type { ScalarKind } from './values.ts'

/** Other variables of this program, which are not settings of the agent. */
const OTHER_VARIABLES = ['CONSTELLATION_CONFIG', 'CONSTELLATION_HTTP_ADDR', 'CONSTELLATION_PARENT_PIPE']
/** What only commands read, and what `lock` sets for its command. No setting is lost if one of them is misspelt. */
const COMMAND_VARIABLES = [
  'SSH',
  'CONTEXT',
  'HTTP_TOKEN',
  'HTTP_TOKEN_FILE',
  'HTTP_SSL',
  'HTTP_SSL_VERIFY',
  'CACERT',
  'CAPATH',
  'CLIENT_CERT',
  'CLIENT_KEY',
  'TLS_SERVER_NAME',
  'FENCING_TOKEN',
  'JOB_TIME',
  'LOCK_INDEX',
  'LOCK_KEY',
  'LOCK_SESSION',
].map((name) => `CONSTELLATION_${name}`)

/**
 * Reads a setting from one or several texts of the environment or the command line; `where` names the variable or flag.
 * Adds to `problems` what is wrong; the result counts only if nothing was added.
 */
export function fromTexts(
  { path, kind }: KnownSetting,
  where: string | null,
  texts: readonly string[],
  problems: ConfigProblem[],
): unknown {
  const parse = <T>(scalar: ScalarKind<T>, value: string): T | undefined =>
    parseText(scalar, value, { where, key: path }, problems)
  // The last of several wins, as everywhere on a command line.
  if (kind.shape === 'scalar') return parse(kind, texts.at(-1) ?? '')
  const parts = texts.flatMap((value) => value.split(',')).map((part) => part.trim())
  if (kind.shape === 'list') return parts.map((part) => parse(kind.item, part))
  const entries = parts.map((part) => {
    const at = part.indexOf('=')
    if (at === -1) {
      problems.push({
        where,
        key: path,
        what: `${quoteValue(part)} has no "="`,
        allowed: kind.allowed,
      })
      return ['', undefined]
    }
    return [parse(kind.key, part.slice(0, at)), parse(kind.value, part.slice(at + 1))]
  })
  return Object.fromEntries(entries)
}

/** Reads one value. If it is wrong, adds that to `problems` and gives undefined. */
export function parseText<T>(
  kind: ScalarKind<T>,
  text: string,
  place: Pick<ConfigProblem, 'where' | 'key'>,
  problems: ConfigProblem[],
): T | undefined {
  try {
    return kind.fromText(text)
  } catch (error) {
    problems.push({
      ...place,
      what: `${quoteValue(text)} ${(error as Error).message}`,
      allowed: kind.allowed,
    })
    return undefined
  }
}

/**
 * Checks the variables that begin with `CONSTELLATION_`. One that looks like a misspelt setting is an error. Any other may
 * belong to another program, so it is only a warning.
 */
export function checkVariables(
  { settings }: Schema,
  env: Readonly<Record<string, string | undefined>>,
  problems: ConfigProblem[],
  warnings: ConfigProblem[],
): void {
  const known = [...settings.keys().map(envName), ...OTHER_VARIABLES, ...COMMAND_VARIABLES]
  for (const variable of Object.keys(env).sort()) {
    if (!variable.startsWith('CONSTELLATION_') || known.includes(variable)) continue
    const rest = variable.slice('CONSTELLATION_'.length)
    const flag = settings
      .values()
      .find((setting) => setting.flag === `--${rest.toLowerCase().replaceAll('_', '-')}`)
    const near = suggest(
      rest,
      known.map((each) => each.slice('CONSTELLATION_'.length)),
    )
    const meant = flag !== undefined ? envName(flag.path) : near !== null ? `CONSTELLATION_${near}` : null
    if (meant === null) {
      warnings.push({ where: variable, key: null, what: 'no setting has this variable', allowed: null })
    } else {
      const list = COMMAND_VARIABLES.includes(meant) ? warnings : problems
      list.push({
        where: variable,
        key: null,
        what: `unknown variable; did you mean ${meant}?`,
        allowed: null,
      })
    }
  }
}

const REDACTED = '[redacted]'

/** Fields that hold a secret, or whatever users and their programs chose to write. A session's id is enough to use it. */
const PRIVATE_FIELD =
  /^(.*(secret|password|authorization)|(.*[-_])?token|(cluster|private)?key|session|output|notes|body|headers|env|args|spawnargs)$/i
/** Fields whose names may be shown, but not their values. */
const PRIVATE_VALUES: ReadonlySet<string> = new Set(['meta', 'node.meta', 'labels'])
const URL_REST = /:\/\/(?:[^\s/?#]*@)?([^\s/?#]*)(\S*)/g
/** Messages quote the values that they complain about. A message that was cut may lack the closing quote. */
const QUOTED = /"(?:[^"\\]|\\.)*"?/gs
/** The arguments in a rule of Traefik, such as a secret path. */
const RULE_ARGUMENT = /(?<=\(|`, ?)`[^`]*`?/g

/** A value as JSON that may be shown to strangers: without private fields, quoted values, and all of a URL but its host. */
export function redactedJson(value: unknown, indent = 0): string {
  return `${JSON.stringify(value, redactField, indent)}\n`
}

function redactField(name: string, value: unknown): unknown {
  if (value === null || value === undefined) return value
  if (PRIVATE_FIELD.test(name)) return REDACTED
  if (PRIVATE_VALUES.has(name)) return Object.fromEntries(Object.keys(value).map((key) => [key, REDACTED]))
  if (typeof value !== 'string') return value
  return value.replace(QUOTED, REDACTED).replace(RULE_ARGUMENT, REDACTED).replace(URL_REST, onlyHost)
}

function onlyHost(_url: string, host: string, path: string): string {
  // What looks like a host may be the beginning of a login with a slash in it.
  if (path.includes('@')) return `://${REDACTED}`
  return `://${host}${path.length > 1 ? `/${REDACTED}` : path}`
}

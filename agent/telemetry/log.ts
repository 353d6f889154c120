import { fstatSync } from 'node:fs'
import { type DestinationStream, type LogFn, type Logger, pino, symbols } from 'pino'
import { isObject } from '../../runtime/json.ts'
import { onFirstUse } from '../../runtime/on-first-use.ts'
import { stackLines, visible } from '../../runtime/visible-text.ts'
import type { Config } from '../config/types.ts'
import type { LogFeed } from './log-feed.ts'

const pinoPrettyModule = onFirstUse<typeof import('pino-pretty')>(import.meta, 'pino-pretty')

/** Where lines go: process.stdout, or anything with the same `write`. */
export interface LogStream {
  write(text: string): unknown
  readonly isTTY?: boolean | undefined
  /** Tells whether this stream is the journal. */
  readonly fd?: number | undefined
}

/** How to log. `journalStream` is the variable JOURNAL_STREAM (systemd.exec(5)): "device:inode" of the journal's socket. */
interface LogOptions {
  readonly level: Config['log']['level']
  readonly format: Config['log']['format']
  readonly journalStream?: string | undefined
  /** Gets every line that is written. */
  readonly feed?: LogFeed
}

/** Fields whose values are redacted, in the logged object itself and up to two levels below it. */
const SECRET_NAMES = [
  'key',
  'clusterKey',
  'privateKey',
  'token',
  'secret',
  'authorization',
  'Authorization',
  'password',
  'x-consul-token',
  'X-Consul-Token',
]

/** Severities of syslog(3) for the levels of pino. `<N>` at the start of a line tells journald the severity. */
const PRIORITIES: readonly (readonly [minLevel: number, priority: number])[] = [
  [60, 2],
  [50, 3],
  [40, 4],
  [30, 6],
]

/**
 * A logger that writes synchronously: JSON lines, or text for people if the format says so (`auto` = on a terminal). It has no
 * worker thread, so it works inside a bundled executable and loses no line in a crash. When it writes to the journal, each line
 * starts with its priority and has no time, because the journal records that itself.
 */
export function createLogger(options: LogOptions, stream: LogStream = process.stdout): Logger {
  const journal = isJournal(stream, options.journalStream ?? process.env.JOURNAL_STREAM)
  const pretty = options.format === 'pretty' || (options.format === 'auto' && stream.isTTY === true)
  const render = pretty ? prettyRenderer(stream.isTTY === true) : (line: string) => line
  const destination: DestinationStream & { [symbols.needsMetadataGsym]: true; lastLevel: number } = {
    // This makes pino set `lastLevel` before each write, so the line need not be parsed again.
    [symbols.needsMetadataGsym]: true,
    lastLevel: 30,
    write(json) {
      // JSON itself escapes only some of them.
      const line = `${visible(json.trimEnd())}\n`
      const text = render(line)
      stream.write(journal ? withPriority(text, this.lastLevel) : text)
      options.feed?.publish(journal ? withTime(line) : line, this.lastLevel)
    },
  }
  return pino(
    {
      level: options.level,
      base: null,
      timestamp: journal ? false : pino.stdTimeFunctions.isoTime,
      serializers: { err: pino.stdSerializers.err, error: pino.stdSerializers.err },
      redact: { paths: secretPaths(), censor: '[redacted]' },
      hooks: { logMethod: logDespiteFields },
    },
    destination,
  )
}

/**
 * Redaction copies the fields, and the getters of a copied Event or URL throw. A stream may reject with an Event, and a throw in
 * the handler that logs it would end the agent. The line then has only the names of its fields.
 */
function logDespiteFields(this: Logger, args: Parameters<LogFn>, method: LogFn): void {
  try {
    method.apply(this, args)
  } catch (error) {
    const [fields, message] = args
    if (typeof fields !== 'object' || fields === null) throw error
    method.call(this, { unreadable: Object.keys(fields) }, message)
  }
}

/** Renders lines for people. Invisible characters are escaped before that, because the renderer adds some for colours. */
function prettyRenderer(colorize: boolean): (line: string) => string {
  const render = pinoPrettyModule().prettyFactory({
    colorize,
    ignore: 'pid,hostname',
    translateTime: 'SYS:HH:MM:ss.l',
    singleLine: true,
  })
  return (line) => render(JSON.parse(line, shown))
}

/** A value of a logged object with the text in it made visible, names included. */
function shown(name: string, value: unknown): unknown {
  if (typeof value === 'string') return name === 'stack' ? stackLines(value).join('\n') : visible(value)
  if (!isObject(value)) return value
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [visible(key), each]))
}

/** Changes the level of a logger at once, and of every child without a level of its own. */
export function setLevel(logger: Logger, level: Config['log']['level']): void {
  logger.level = level
}

function secretPaths(): string[] {
  return SECRET_NAMES.flatMap((name) => {
    const last = /^\w+$/.test(name) ? `.${name}` : `["${name}"]`
    return [last.replace(/^\./, ''), `*${last}`, `*.*${last}`]
  })
}

/** A line for the journal has no time, but other readers need one. */
function withTime(line: string): string {
  return `{"time":"${new Date().toISOString()}",${line.slice(1)}`
}

/** Every line of a multi-line text needs the prefix, because journald gives the others the default priority. */
function withPriority(text: string, level: number): string {
  const priority = PRIORITIES.find(([minLevel]) => level >= minLevel)?.[1] ?? 7
  return text.replace(/^(?=.)/gm, `<${priority}>`)
}

/** Children inherit JOURNAL_STREAM even if their output goes elsewhere, so it is compared with the inode of the stream. */
function isJournal(stream: LogStream, journalStream: string | undefined): boolean {
  if (journalStream === undefined || stream.fd === undefined) return false
  try {
    const { dev, ino } = fstatSync(stream.fd, { bigint: true })
    return journalStream === `${dev}:${ino}`
  } catch {
    return false
  }
}

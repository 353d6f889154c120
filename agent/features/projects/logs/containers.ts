import type { IncomingMessage } from 'node:http'
import { promisify } from 'node:util'
import type { Container } from '../../../../providers/docker/engine/container.ts'
import type { DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import { stampedLines } from '../../../../providers/docker/engine/log-frames.ts'
import { after, timeAt } from '../../../../providers/docker/engine/log-times.ts'
import { COMPOSE_LABELS } from '../../../../providers/docker/labels/compose-labels.ts'
import type { DockerSource } from '../../../../providers/docker/source.ts'
import { LABELS } from '../../../../providers/projects/project.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { pause } from '../../../../runtime/wait.ts'
import { LIVE, type LogItem, type LogLine, type LogQuery, unlessSilent } from './lines.ts'
import { type LogSources, merged } from './merge.ts'
import type { LogPace } from './pace.ts'
import { patternTest } from './pattern.ts'

/** What the logs of this host are read with. */
export interface HostLogs {
  readonly node: string
  readonly engine: Pick<DockerEngine, 'use'>
  readonly source: Pick<DockerSource, 'fates' | 'onChange' | 'standing'>
  readonly pace: LogPace
  /** The last lines of the container that failed an update of a project here, and was removed. */
  failedLines(project: string, isMasked: boolean): Promise<readonly LogLine[]>
}

/** Which lines of one container the engine is to send. */
interface Range {
  readonly since: string | null
  readonly tail: number | null
  readonly follow: boolean
}

/** The engine finds a time by reading a log from its beginning, and is silent meanwhile. */
const SEARCH_MS_MAX = 60_000
/** Spares the engine that search where following takes up again. A client that is further behind misses lines. */
const CATCH_UP_LINES = 50_000
const LOOK_AGAIN_MS = 500
/** Stands for `failedLines` among the ids of containers. */
const FAILED = 'failed'

/** The logs of a project's containers on this host, as `merged` gives them. @throws HttpError 400 for a bad pattern */
export async function* logsOfHost(
  host: HostLogs,
  query: LogQuery,
  signal: AbortSignal,
): AsyncGenerator<LogItem> {
  const { node, source } = host
  if (!source.standing.connected) yield { node, problem: 'its Docker engine does not answer' }
  yield* merged(new ContainerLogs(host, query, signal), query, node, signal)
}

/** The containers of one request, by id. */
class ContainerLogs implements LogSources {
  readonly #host: HostLogs
  readonly #query: LogQuery
  readonly #signal: AbortSignal
  readonly #matches: (text: string) => boolean
  readonly #began = timeAt(Date.now())
  #hasReadFailed = false

  constructor(host: HostLogs, query: LogQuery, signal: AbortSignal) {
    this.#host = host
    this.#query = query
    this.#signal = signal
    this.#matches = query.grep === null ? () => true : patternTest(query.grep)
  }

  names(): readonly string[] {
    return [...this.#containers().map(({ id }) => id), ...(this.#hasReadFailed ? [] : [FAILED])]
  }

  onChange(listener: () => void): () => void {
    return this.#host.source.onChange(listener)
  }

  async *read(id: string, isNew: boolean): AsyncGenerator<LogItem> {
    if (id === FAILED) return yield* this.#failed()
    const { since, tail, grep, follow } = this.#query
    const find = (): Container | undefined => this.#containers().find((each) => each.id === id)
    const first = find()
    if (first === undefined) return
    // The last lines that match may lie anywhere in the log.
    const range = { since, tail: grep === null || tail === 0 ? tail : null, follow: false }
    const past = isNew ? null : yield* this.#lines(first, range)
    yield LIVE
    let next = past?.next ?? (since !== null && since > this.#began ? since : this.#began)
    let finishedRun: string | null = null
    // The engine ends the stream when the container stops, and each new start needs a new one.
    for (let now = find(); follow && now !== undefined && !this.#signal.aborted; now = find()) {
      if (now.state !== 'created' && now.startedAt !== finishedRun && this.#host.source.standing.connected) {
        const read = yield* this.#lines(now, { since: next, tail: CATCH_UP_LINES, follow: true })
        next = read.next ?? next
        if (read.isRefused || (now.state !== 'running' && now.state !== 'paused')) finishedRun = now.startedAt
      }
      await pause(LOOK_AGAIN_MS, this.#signal)
    }
  }

  async *#failed(): AsyncGenerator<LogItem> {
    this.#hasReadFailed = true
    const { project, service, version, since } = this.#query
    const present = new Set(this.#containers().map(({ id }) => id.slice(0, 12)))
    for (const line of await this.#host.failedLines(project, this.#query.isMasked === true)) {
      const isAsked = (service ?? line.service) === line.service && (version ?? line.version) === line.version
      if (!isAsked || present.has(line.container) || line.time < (since ?? '')) continue
      if (await this.#host.pace.run(() => this.#matches(line.text))) yield line
    }
  }

  #containers(): readonly Container[] {
    const { project, service, version } = this.#query
    return this.#host.source
      .fates()
      .map(({ translation }) => translation.container)
      .filter(
        ({ labels }) =>
          (labels[LABELS.project] === project || labels[LABELS.partOf] === project) &&
          COMPOSE_LABELS.service in labels &&
          (service === null || labels[COMPOSE_LABELS.service] === service) &&
          (version === null || labels[LABELS.version] === String(version)),
      )
  }

  /** Answers where to go on, null if there was no line; and whether asking again is of no use. */
  async *#lines(
    { id, labels, mask }: Container,
    range: Range,
  ): AsyncGenerator<LogItem, { readonly next: string | null; readonly isRefused: boolean }> {
    const { node, pace } = this.#host
    const service = labels[COMPOSE_LABELS.service] ?? ''
    const about = {
      node,
      service,
      container: id.slice(0, 12),
      version: Number(labels[LABELS.version]) || null,
    }
    let newest = ''
    let isRefused = false
    try {
      const stream = await this.#open(id, range)
      const chunks = range.follow ? stream : unlessSilent(stream, SEARCH_MS_MAX)
      for await (const { time, text: printed } of stampedLines(chunks)) {
        const text = this.#query.isMasked ? await pace.run(() => mask(printed)) : printed
        if (time > newest) newest = time
        if (await pace.run(() => this.#matches(text))) yield { time, ...about, text }
      }
    } catch (error) {
      const { code, cause } = error as { code?: string; cause?: { status?: number } }
      isRefused = code === undefined || code === 'DKR_REFUSED' || code === 'DKR_FILTERED'
      // An update removes containers at any time.
      const isGone = cause?.status === 404 || cause?.status === 409
      if (!isGone && !this.#signal.aborted)
        yield { node, problem: `the log of "${service}" cannot be read: ${messageOf(error)}` }
    }
    return { next: newest === '' ? null : after(newest), isRefused }
  }

  #open(id: string, { since, tail, follow }: Range): Promise<IncomingMessage> {
    const seconds =
      since === null ? 0 : `${Date.parse(`${since.slice(0, 19)}Z`) / 1000}${since.slice(19, 29)}`
    const options = {
      stdout: true,
      stderr: true,
      timestamps: true,
      follow,
      since: seconds,
      tail: tail ?? 'all',
    }
    const path = `/containers/${encodeURIComponent(id)}/logs?`
    const late = new AbortController()
    const timer = setTimeout(() => late.abort(), SEARCH_MS_MAX)
    // The `logs` of dockerode would read all into memory unless it follows.
    const opened = this.#host.engine.use(
      this.#signal,
      ({ modem }, signal) => {
        const abortSignal = AbortSignal.any([signal, late.signal])
        return promisify(modem.dial).call(modem, {
          method: 'GET',
          path,
          options,
          isStream: true,
          abortSignal,
        })
      },
      Number.POSITIVE_INFINITY,
    )
    return opened.finally(() => clearTimeout(timer)) as Promise<IncomingMessage>
  }
}

/** One event of a stream of server-sent events. */
export interface StreamEvent {
  /** "message" unless the stream named it. */
  readonly type: string
  readonly data: string
  /** The Last-Event-ID with which a client reconnects after this event; "" if it cannot resume. */
  readonly lastEventId: string
}

/** Longest line, and longest event, that is accepted. */
const LINE_CHARS_MAX = 16 * 1024 * 1024
const LINE_OVERHEAD_CHARS = 16

/** The stream is not valid. */
export class EventStreamError extends Error {
  readonly code = 'CLI_BAD_EVENT_STREAM'
  override name = 'EventStreamError'
}

/**
 * Parses server-sent events (HTML standard, §9.2.6 "Interpreting an event stream"). Chunks may end anywhere, even inside a
 * character or between CR and LF.
 */
export class EventStreamParser {
  /** As the standard requires, removes a byte order mark at the beginning and replaces invalid UTF-8 by U+FFFD. */
  readonly #decoder = new TextDecoder('utf-8')
  #line = ''
  #afterCarriageReturn = false
  #type = ''
  #data: string[] = []
  #dataChars = 0
  #lastEventId: string
  /** The id at the last empty line. An event that breaks off after its id has not been received. */
  #resumeFrom: string
  #retryMs: number | null = null

  /** @param lastEventId the id with which the stream was requested. Events without an id keep it. */
  constructor(lastEventId = '') {
    this.#lastEventId = lastEventId
    this.#resumeFrom = lastEventId
  }

  /** The Last-Event-ID with which a client reconnects. An id may arrive without an event. */
  get lastEventId(): string {
    return this.#resumeFrom
  }

  /** The reconnection time that the stream asked for, in milliseconds; null if it asked for none. */
  get retryMs(): number | null {
    return this.#retryMs
  }

  /** Takes a chunk and returns the events that it completes. @throws EventStreamError if a line or an event is too long */
  push(chunk: Uint8Array): readonly StreamEvent[] {
    const text = this.#decoder.decode(chunk, { stream: true })
    const events: StreamEvent[] = []
    let start = 0
    // The LF of a CR LF that was split between two chunks.
    if (this.#afterCarriageReturn && text.startsWith('\n')) start = 1
    if (text !== '') this.#afterCarriageReturn = text.endsWith('\r')
    const lineEnd = /\r\n|\r|\n/g
    lineEnd.lastIndex = start
    for (let found = lineEnd.exec(text); found !== null; found = lineEnd.exec(text)) {
      const event = this.#takeLine(this.#line + text.slice(start, found.index))
      if (event !== null) events.push(event)
      this.#line = ''
      start = lineEnd.lastIndex
    }
    this.#line += text.slice(start)
    if (this.#line.length > LINE_CHARS_MAX) throw tooLong()
    return events
  }

  #takeLine(line: string): StreamEvent | null {
    if (line === '') return this.#dispatch()
    const colon = line.indexOf(':')
    if (colon === 0) return null
    const field = colon < 0 ? line : line.slice(0, colon)
    const rest = colon < 0 ? '' : line.slice(colon + 1)
    const value = rest.startsWith(' ') ? rest.slice(1) : rest
    if (field === 'event') this.#type = value
    else if (field === 'data') this.#addData(value)
    else if (field === 'id' && !value.includes('\0')) this.#lastEventId = value
    else if (field === 'retry' && /^\d+$/.test(value)) this.#retryMs = Number(value)
    return null
  }

  #addData(value: string): void {
    this.#data.push(value)
    // An empty line takes memory too.
    this.#dataChars += value.length + LINE_OVERHEAD_CHARS
    if (this.#dataChars > LINE_CHARS_MAX) throw tooLong()
  }

  #dispatch(): StreamEvent | null {
    this.#resumeFrom = this.#lastEventId
    const [type, data] = [this.#type, this.#data]
    this.#type = ''
    this.#data = []
    this.#dataChars = 0
    if (data.length === 0) return null
    return { type: type === '' ? 'message' : type, data: data.join('\n'), lastEventId: this.#lastEventId }
  }
}

function tooLong(): EventStreamError {
  return new EventStreamError(`an event of the stream exceeds ${LINE_CHARS_MAX} characters`)
}

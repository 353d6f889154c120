import type { Writable } from 'node:stream'
import type { Process } from '../../kernel/process.ts'
import type { Engine } from './engine.ts'

/** A piece of what a process has printed. */
export interface Printed {
  /** 1 is standard output, and 2 standard error. */
  readonly stream: 1 | 2
  readonly bytes: Buffer
  /** By the clock of the host. */
  readonly atMs: number
}

/** Hears each piece, and null at the end. */
type Reader = (piece: Printed | null) => void

/** What the processes of a container print, or one command in it. */
export class Output {
  /** The lines of all runs. */
  readonly log: Printed[] = []
  readonly #engine: Engine
  readonly #isTerminal: boolean
  readonly #isLogged: boolean
  readonly #readers = { pieces: new Set<Reader>(), lines: new Set<Reader>() }
  /** By stream, the beginning of a line. */
  readonly #rest = new Map<Printed['stream'], Buffer>()

  constructor(engine: Engine, isTerminal: boolean, isLogged: boolean) {
    this.#engine = engine
    this.#isTerminal = isTerminal
    this.#isLogged = isLogged
  }

  /** The whole log. */
  get text(): string {
    return this.log.map(({ bytes }) => bytes).join('')
  }

  /** Takes all that a process prints. */
  collect({ stdout, stderr }: Process): void {
    stdout.on('data', (bytes: Buffer) => this.print(1, bytes))
    stderr.on('data', (bytes: Buffer) => this.print(2, bytes))
  }

  print(from: Printed['stream'], printed: Buffer): void {
    const stream = this.#isTerminal ? 1 : from
    const bytes = this.#isTerminal
      ? Buffer.from(printed.toString('latin1').replaceAll('\n', '\r\n'), 'latin1')
      : printed
    this.#send('pieces', { stream, bytes, atMs: this.#engine.host.wallMs() })
    if (!this.#isLogged) return
    let rest = Buffer.concat([this.#rest.get(stream) ?? Buffer.alloc(0), bytes])
    for (let end = rest.indexOf('\n'); end >= 0; end = rest.indexOf('\n')) {
      this.#keep(stream, rest.subarray(0, end + 1))
      rest = rest.subarray(end + 1)
    }
    this.#rest.set(stream, rest)
  }

  /** Writes all further pieces or lines to a client, and ends its stream with the run. `format` may return null for none. */
  follow(kind: 'pieces' | 'lines', client: Writable, format: (piece: Printed) => Buffer | null): void {
    const read: Reader = (piece) => {
      const bytes = piece && format(piece)
      if (piece === null) client.end()
      else if (bytes !== null && client.writable) client.write(bytes)
    }
    this.#readers[kind].add(read)
    client.once('close', () => this.#readers[kind].delete(read))
  }

  /** Puts bytes into the engine's format, which has a header unless the process has a terminal. */
  frame(stream: Printed['stream'], bytes: Buffer): Buffer {
    const header = Buffer.from([stream, 0, 0, 0, 0, 0, 0, 0])
    header.writeUInt32BE(bytes.length, 4)
    return this.#isTerminal ? bytes : Buffer.concat([header, bytes])
  }

  /** The process has ended. */
  close(): void {
    for (const [stream, rest] of this.#rest) if (rest.length > 0) this.#keep(stream, rest)
    this.#rest.clear()
    for (const kind of ['pieces', 'lines'] as const) {
      this.#send(kind, null)
      this.#readers[kind].clear()
    }
  }

  #keep(stream: Printed['stream'], bytes: Buffer): void {
    const line = { stream, bytes, atMs: this.#engine.host.wallMs() }
    this.log.push(line)
    this.#send('lines', line)
  }

  #send(kind: 'pieces' | 'lines', piece: Printed | null): void {
    for (const read of this.#readers[kind]) this.#engine.later(0, () => read(piece))
  }
}

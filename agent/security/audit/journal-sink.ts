import type { Sink } from './entry.ts'

const GENERATION_CHARS = 1024 * 1024

/** Writes the audit log to a stream that the journal reads. The agent may not read the journal, so it remembers the latest lines. */
export function journalSink(stream: { write(text: string): unknown }): Sink {
  let [newer, older] = ['', '']
  return {
    append(line) {
      stream.write(line)
      newer += line
      if (newer.length >= GENERATION_CHARS) [newer, older] = ['', newer]
    },
    problem: () => null,
    newestFirst: () => [(older + newer).split('\n').reverse()],
    close() {},
  }
}

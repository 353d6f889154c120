import { codeInColumn, section } from './markdown.ts'

/** The text of each file, by its path from the repository's root. */
type Files = ReadonlyMap<string, string>

/** Where a page quotes messages of the program. In a message, "…" stands for a part that varies. */
interface QuotedMessages {
  readonly page: string
  readonly find: (text: string) => readonly string[]
  /** Fewer messages mean that the page has changed and `find` no longer understands it. */
  readonly atLeast: number
}

const QUOTED_MESSAGES: readonly QuotedMessages[] = [
  {
    page: 'docs/operations/operations.md',
    find: (text) =>
      [
        ...codeInColumn(section(text, '## Log messages'), 1),
        ...codeInColumn(section(text, '## Health and readiness'), 0),
      ].flat(),
    atLeast: 51,
  },
]
/** The `+` between two string literals, where a long message continues on the next line. */
const CONCATENATION = /[`'] \+\n\s*[`']/g
const QUOTED_TEST = /`(test\/[^`]+\.ts)` "([^"]+)"/g

/** Returns one line for each message that the manual quotes and the source does not contain. */
export function* quotedMessageProblems(
  pages: Files,
  sources: Files,
  quoted = QUOTED_MESSAGES,
): Iterable<string> {
  const program = [...sources.values()].join('\n').replace(CONCATENATION, '')
  for (const { page, find, atLeast } of quoted) {
    const messages = find(pages.get(page) ?? '')
    if (messages.length < atLeast)
      yield `${page} quotes fewer than ${atLeast} messages: see scripts/lint/quotes.ts`
    for (const part of messages.flatMap((message) => message.split('…'))) {
      const words = part.replace(/\s+/g, ' ').replace(/^[ :,]+| $/g, '')
      if (!program.includes(words)) yield `${page} quotes "${words}", which is not in the source`
    }
  }
}

/** Returns one line for each test that a page cites as `test/FILE.ts` "TITLE" and that does not exist. */
export function* quotedTestProblems(pages: Files, tests: Files): Iterable<string> {
  for (const [page, text] of pages)
    for (const [, file = '', title = ''] of text.matchAll(QUOTED_TEST))
      if (!tests.get(file)?.includes(title))
        yield `${page} cites the test "${title}", which is not in ${file}`
}

/* The README and docs/start are all that a new user has to read. */
import t from 'tap'
import { codeBlocks, PAGES, page } from './pages.ts'

const START = PAGES.filter((path) => path.startsWith('docs/start/'))

/** The lines of a page's shell and YAML blocks, without their trailing comments. */
function typedLines(path: string): readonly string[] {
  return codeBlocks(page(path))
    .filter(({ language }) => language === 'sh' || language === 'yaml')
    .flatMap(({ code }) => code.trimEnd().split('\n'))
    .map((line) => line.replace(/ +#.*$/, ''))
}

t.test('the first year takes at most ten pages and 10,000 words', async (t) => {
  const words = START.flatMap((path) => page(path).match(/\S+/g) ?? []).length
  t.ok(START.length > 0 && START.length <= 10, `${START.length} pages`)
  t.ok(words <= 10_000, `${words} words`)
  for (const path of START) t.ok(page('README.md').includes(`](${path})`), `the README links to ${path}`)
})

t.test('Getting started has the steps of the README, which the lab types, in the same order', async (t) => {
  const steps = typedLines('README.md')
  t.ok(steps.length > 10, 'the steps were read')
  const shared = typedLines('docs/start/guide.md').filter((line) => steps.includes(line))
  t.same(shared.slice(0, steps.length), steps)
})

t.test('every command has sudo, because init turns on access control', async (t) => {
  t.same(
    START.flatMap(typedLines).filter((line) => line.startsWith('constellation ')),
    [],
  )
})

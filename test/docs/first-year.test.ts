/* The README and docs/start are all that a new user has to read. */
import t from 'tap'
import { analyse } from '../../providers/projects/spec/analyse.ts'
import { bundleOf } from '../providers/projects/spec/sources.ts'
import { codeBlocks, PAGES, page } from './pages.ts'

const START = PAGES.filter((path) => path.startsWith('docs/start/'))
const GITEA = `services:
  server: { image: gitea/gitea, ports: ["3000:3000"], volumes: [/data] }
  db: { image: postgres }
`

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

t.test('every example of the settings is accepted as an override file, and keeps the domain', async (t) => {
  const examples = START.flatMap((path) => codeBlocks(page(path))).filter(({ code }) =>
    code.includes('x-constellation:'),
  )
  t.ok(examples.length > 5, 'the examples were read')
  for (const { code } of examples) {
    const bundle = bundleOf(GITEA, { 'compose.override.yaml': code })
    const { refusals, declared } = await analyse(
      { ...bundle, composeFiles: ['compose.yaml', 'compose.override.yaml'] },
      'gitea',
    )
    t.same(refusals, [], code)
    // A reader who copied an example without that line would take the site offline.
    t.equal(declared?.domains?.value.length, 1, code)
  }
})

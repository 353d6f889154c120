import t from 'tap'
import { referencePages } from '../../scripts/docs.ts'
import { withRows } from '../../scripts/reference/tables.ts'
import { page } from './pages.ts'

const block = (prefixes: string, content = ''): string =>
  `<!-- things from scripts/docs.ts: ${prefixes} -->\n${content}<!-- end -->\n`
const fill = (text: string, ...names: string[]): string =>
  withRows(
    text,
    'things',
    ['Name'],
    names.map((name) => ({ name, cells: [name] })),
  )

t.test('the generated parts of the reference are those of the program', { timeout: 30_000 }, async (t) => {
  for (const [file, text] of await referencePages()) {
    t.equal(page(`docs/reference/${file}`), text, `${file} is up to date; npx node scripts/docs.ts writes it`)
  }
})

t.test('a row goes to the block with the longest prefix, and replaces what was there', async (t) => {
  t.equal(
    fill(`${block('a b', '| old |\n')}text\n${block('ab')}`, 'a1', 'ab|1', 'b1'),
    `${block('a b', '| Name |\n|---|\n| a1 |\n| b1 |\n')}text\n${block('ab', '| Name |\n|---|\n| ab\\|1 |\n')}`,
  )
})

t.test('no row is left out in silence, and no block stays empty', async (t) => {
  t.throws(() => fill(block('a'), 'a1', 'c1'), /no block of things takes c1/)
  t.throws(() => fill('no block', 'a1'), /no block of things takes a1/)
  t.throws(() => fill(block('a') + block('b'), 'a1'), /no things begin with b/)
})

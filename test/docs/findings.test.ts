import t from 'tap'
import { withCodes } from '../../scripts/reference/findings.ts'
import { TABLES } from '../agent/tables.ts'
import { page } from './pages.ts'

t.test('each code has its heading and the words of the catalogue', async (t) => {
  const text = page('docs/reference/findings.md')
  for (const code of TABLES.codes.keys()) t.ok(text.includes(`\n### ${code}\n`), code)
  t.ok(text === withCodes(text, TABLES.codes), 'run scripts/docs.ts after a change of the catalogue')
})

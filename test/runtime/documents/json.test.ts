import t from 'tap'
import { findJsonSlip } from '../../../runtime/documents/json.ts'

t.test('a mistake in JSON has its line and its cause', async (t) => {
  for (const [text, what] of [
    ['[\n1,\n]', /^remove the comma before \]/],
    ['[\n// old\n]', /^JSON has no comments/],
    ["[\n'a']", /^write " instead of '/],
    ['[\n“a”]', /^curly quotes/],
    ['[\n\u00a01]', /no-break space/],
    ['{\na: 1}', /need double quotes/],
    ['{"a": {"b": 1}, "b": 1,\n"a": 2}', /^"a" is given twice/],
    ['{}\n{}', /put all entries into one/],
    ['[]\n```', /Markdown/],
  ] as const) {
    t.match(findJsonSlip(text), { line: 2, what }, text)
  }
})

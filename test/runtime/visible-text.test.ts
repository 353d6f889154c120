import t from 'tap'
import { stackLines, visible } from '../../runtime/visible-text.ts'

t.test('what cannot be seen is shown as in JSON', async (t) => {
  for (const [text, shown] of [
    ['plain ü 💡 "\\"', 'plain ü 💡 "\\"'],
    ['a\nb\r\n\tc', 'a\\nb\\r\\n\\tc'],
    ['\u001b[31m\u0000\u007f\u009b2J', '\\u001b[31m\\u0000\\u007f\\u009b2J'],
    ['\u2028\u2029\u202eexe.txt\u2066\u200b', '\\u2028\\u2029\\u202eexe.txt\\u2066\\u200b'],
    ['\u{e0041}', '\\udb40\\udc41'],
  ] as const) {
    t.equal(visible(text), shown)
    t.equal(visible(shown), shown, 'again changes nothing')
  }
  const value = { 'a\u009b\u007f': ['\u202e\n\u{e0041}'] }
  t.same(JSON.parse(visible(JSON.stringify(value))), value, 'JSON keeps its meaning')
})

t.test('a message begins no line of a stack', async (t) => {
  const cause = new Error('why\nINFO: forged')
  const { stack = '' } = cause
  const lines = stackLines(`${stack}\ncaused by: ${stack}`)
  t.equal(lines[0], 'Error: why\\nINFO: forged')
  t.ok(lines.slice(1).every((line) => /^ +at |^caused by: /.test(line)))
  t.ok(lines.length > 4)
})

import t from 'tap'
import { byKey, byName, compareText, shorten } from '../../runtime/text.ts'

t.test('texts are ordered by code units, and equal ones keep their order', async (t) => {
  t.strictSame(['ä', 'b', 'B', 'a10', 'a2'].sort(compareText), ['B', 'a10', 'a2', 'b', 'ä'])
  const things = ['b', 'a', 'b'].map((name, at) => ({ name, at }))
  t.equal(
    things
      .sort(byName)
      .map(({ at }) => at)
      .join(),
    '1,0,2',
  )
  t.equal(Object.entries({ b: 1, a: 2 }).sort(byKey).join(), 'a,2,b,1')
})

t.test('only a text beyond the limit is shortened', async (t) => {
  t.equal(shorten('abc', 3), 'abc')
  t.equal(shorten('abcd', 3), 'abc…')
})

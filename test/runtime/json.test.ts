import t from 'tap'
import { isObject } from '../../runtime/json.ts'

t.test('neither null nor a list is an object', async (t) => {
  const bare = Object.create(null)
  t.strictSame([{}, bare, null, [], 'text', 1, undefined].filter(isObject), [{}, bare])
})

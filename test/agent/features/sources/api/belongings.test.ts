import t from 'tap'
import { pushedBelongings } from '../../../../../agent/features/sources/api/belongings.ts'

t.test('pushed files are listed until another host has them', async (t) => {
  const list = (holders: string[], more = {}) =>
    pushedBelongings({ name: 'n1', member: {}, isAlive: true, ...more }, new Map([['site', holders]]))
  t.match(list(['n1']), [{ state: 'needed', steps: [/files site`/] }])
  t.same([list(['n1', 'n2']), list([]), list(['n2'], { isAlive: false })], [[], [], []])
  t.match(list([], { isAlive: false }), [{ state: 'needed', steps: [/files push site FOLDER`/] }])
  t.same(list([], { isAlive: false, member: undefined }), [], 'a mistyped name has nothing')
})

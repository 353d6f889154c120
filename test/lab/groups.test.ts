import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { inTurns } from './groups.ts'

t.test('a timed group has the machine alone, and the others share it', async (t) => {
  const groups = [...'aBcdE'].map((name) => ({ name, isTimed: name < 'a' }))
  const running = new Set<string>()
  const together: string[] = []
  const results = await inTurns(groups, 2, async ({ name }) => {
    together.push([...running.add(name)].join(''))
    await setImmediate()
    running.delete(name)
    return [name]
  })
  t.same(together, ['B', 'E', 'a', 'ac', 'cd'])
  t.same(results, [...'aBcdE'])
})

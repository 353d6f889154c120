import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { GROUP_SETS, inTurns } from './groups.ts'
import { inSeries } from './series.ts'

t.test('a timed group has the machine alone, and the others share it', async (t) => {
  const groups = [...'aBcdE'].map((name) => [{ name }, { isTimed: name < 'a' }])
  const running = new Set<string>()
  const together: string[] = []
  const results = await inTurns(groups, 2, async ([{ name }]) => {
    together.push([...running.add(name)].join(''))
    await setImmediate()
    running.delete(name)
    return [name]
  })
  t.same(together, ['B', 'E', 'a', 'ac', 'cd'])
  t.same(results, [...'aBcdE'])
})

t.test('the chosen groups of a series share hosts, and one that sets its own up shares none', async (t) => {
  const namesOf = (all) => all.map((series) => series.map(({ name }) => name))
  const groups = GROUP_SETS.flatMap((set) => set.groups)
  const chosen = groups.filter(({ name }) => /^(standby-(light|moves|idle)|slow)$/.test(name))
  t.same(namesOf(inSeries(chosen)), [['standby-moves', 'standby-light'], ['standby-idle'], ['slow']])
  const shared = inSeries(groups).filter((series) => series.length > 1)
  t.same(namesOf([shared.flat().filter(({ isBare, installs }) => isBare || installs)]), [[]])
})

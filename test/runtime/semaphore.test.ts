import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { Semaphore } from '../../runtime/semaphore.ts'

t.test('tasks take turns, and one that fails or gives up waiting costs no turn', async (t) => {
  const turns = new Semaphore(2)
  const running = new Map<string, PromiseWithResolvers<void>>()
  const run = (name: string, signal = new AbortController().signal) =>
    turns.run(() => {
      running.set(name, Promise.withResolvers())
      return running.get(name)?.promise as Promise<void>
    }, signal)
  const impatient = new AbortController()
  const [a, , c] = [run('a'), run('b'), run('c', impatient.signal), run('d'), run('e')]
  t.same([...running.keys()], ['a', 'b'])
  impatient.abort(new Error('no more'))
  await t.rejects(c, /no more/)
  running.get('a')?.reject(new Error('failed'))
  await t.rejects(a, /failed/)
  await nextTurn()
  t.same([...running.keys()], ['a', 'b', 'd'])
  for (const name of ['b', 'd']) running.get(name)?.resolve()
  await nextTurn()
  void run('f')
  void run('g')
  t.same([...running.keys()], ['a', 'b', 'd', 'e', 'f'])
})

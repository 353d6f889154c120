import t from 'tap'
import { Listeners } from '../../runtime/listeners.ts'

t.test('each subscription of one function ends by itself', async (t) => {
  const listeners = new Listeners<[string]>()
  const heard: string[] = []
  const hear = (text: string) => heard.push(text)
  const stop = listeners.add(hear)
  listeners.add(hear)
  listeners.notify('a')
  stop()
  listeners.notify('b')
  t.strictSame(heard, ['a', 'a', 'b'])
})

t.test('a listener that is added during an event hears only the next', async (t) => {
  const listeners = new Listeners<[string]>()
  const heard: string[] = []
  const stop = listeners.add(() => {
    stop()
    listeners.add((text) => heard.push(text))
  })
  listeners.notify('a')
  listeners.notify('b')
  t.strictSame(heard, ['b'])
})

t.test('what a listener throws goes to the handler, or else to the caller', async (t) => {
  const seen: string[] = []
  const [handled, bare] = [new Listeners((error) => seen.push(String(error))), new Listeners()]
  for (const listeners of [handled, bare]) {
    listeners.add(() => {
      throw new Error('broken')
    })
    listeners.add(() => seen.push('next'))
  }
  handled.notify()
  t.throws(() => bare.notify(), { message: 'broken' })
  t.strictSame(seen, ['Error: broken', 'next'])
})

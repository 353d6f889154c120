import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { HELD_MAX, HeldPolls } from '../../../../providers/traefik/polls/held-polls.ts'
import { FakeTimers } from '../../../fake-timers.ts'

function setUp() {
  const timers = new FakeTimers()
  const held = new HeldPolls(timers)
  const view = { etag: 'a' as string | null, looks: 0, costMs: 0 }
  const etagNow = (): string | null => {
    view.looks += 1
    timers.stall(view.costMs)
    if (view.etag === 'broken') throw new Error('cannot render')
    return view.etag
  }
  const hold = (etag: string | null = 'a', signal = new AbortController().signal) =>
    held.hold({ variant: '', etagNow, etag, waitMs: 4000 }, signal)
  return { timers, held, view, hold }
}

t.test('a poll is held until the document changes, or for its time', async (t) => {
  const { timers, held, view, hold } = setUp()
  void hold()
  timers.advance(3999)
  t.equal(held.size, 1)
  timers.advance(1)
  t.equal(held.size, 0)
  void hold()
  timers.advance(1000)
  view.etag = 'b'
  held.alert()
  timers.advance(50)
  t.equal(held.size, 0)
  t.same(timers.pending(), [], 'nothing runs while no poll is held')
})

t.test('without an event it looks twice a second, which still shows a change', async (t) => {
  const { timers, held, view, hold } = setUp()
  void hold()
  timers.advance(3010)
  t.equal(view.looks, 6)
  view.etag = 'b'
  timers.advance(500)
  t.equal(held.size, 0)
})

t.test('while there is no document, a poll waits for the first', async (t) => {
  const { timers, held, view, hold } = setUp()
  view.etag = null
  void hold(null)
  void hold('a')
  timers.advance(1000)
  t.equal(held.size, 2)
  view.etag = 'b'
  timers.advance(50)
  t.equal(held.size, 0)
})

t.test('many polls share one look, and slow renderings get a tenth of the time', async (t) => {
  const { timers, held, view, hold } = setUp()
  for (let i = 0; i < 500; i++) void hold()
  view.costMs = 100
  const alerts = () => timers.after(100, () => [held.alert(), alerts()])
  held.alert()
  alerts()
  timers.advance(400)
  t.equal(view.looks, 3, 'the first few are not delayed')
  timers.advance(3100)
  t.equal(view.looks, 6, 'then there is one in a second')
})

t.test('the end of the client, the bound, an error and the stop all release', async (t) => {
  const { timers, held, view, hold } = setUp()
  const client = new AbortController()
  const left = hold('a', client.signal)
  client.abort()
  await left
  view.etag = 'broken'
  const failed = hold()
  held.alert()
  timers.advance(50)
  await failed
  let answered = 0
  for (let i = 0; i < HELD_MAX + 3; i++) void hold().then(() => answered++)
  await turn()
  t.equal(answered, 3)
  await held.stop()
  await hold()
  await turn()
  t.equal(answered, HELD_MAX + 3)
  t.same(timers.pending(), [])
})

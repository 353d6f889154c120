import t from 'tap'
import {
  SILENCE_MS_MAX,
  STOPPED_SHOWN_MS,
  TARGETS_MAX,
  Targets,
} from '../../../../../agent/features/sources/sync/targets.ts'

const report = (folder: string) => ({ folder, revision: null, error: null, drift: null })

t.test('a silent client is shown as stopped for a day, and a folder of the agent never', async (t) => {
  let now = 0
  const targets = new Targets({ now: () => now })
  const errors = () => targets.of('site').map(({ error }) => error)
  targets.hear('site', report('/a'), false)
  targets.set('site', report('/b'))
  now = SILENCE_MS_MAX - 1
  t.strictSame(errors(), [null, null])
  now += 1
  t.strictSame(errors(), ['its sync has ended without a word, or hangs', null])
  now += STOPPED_SHOWN_MS
  t.strictSame(targets.of('site'), [report('/b')])
})

t.test('an orderly stop is shown, but is no error', async (t) => {
  const targets = new Targets({ now: () => 0 })
  targets.hear('site', { ...report('/a'), error: 'the disk is full' }, true)
  t.strictSame(targets.of('site'), [{ ...report('/a'), sync: 'stopped' }])
  targets.hear('site', report('/a'), false)
  t.strictSame(targets.of('site'), [report('/a')])
})

t.test('clients cannot grow the list without bound, nor touch a folder of the agent', async (t) => {
  const targets = new Targets({ now: () => 0 })
  targets.set('site', report('/own'))
  t.throws(() => targets.hear('site', report('/own'), true), { code: 'SRC_REFUSED' })
  t.throws(() => targets.forget('site', '/own'), { code: 'SRC_REFUSED' })
  for (let i = 0; i < TARGETS_MAX; i++) targets.hear('site', report(`/${i}`), false)
  t.throws(() => targets.hear('site', report('/more'), false), { message: 'at most 16' })
  targets.hear('site', report('/3'), true)
  targets.hear('site', report('/more'), false)
  t.equal(targets.of('site').length, TARGETS_MAX + 1, 'a stopped one has made room')
  targets.keepOnly(() => false)
  t.strictSame(targets.of('site'), [report('/own')])
})

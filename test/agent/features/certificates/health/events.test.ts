import t from 'tap'
import { announceChanges } from '../../../../../agent/features/certificates/health/events.ts'
import { observationOf } from '../../../../../agent/telemetry/timeline/observation.ts'
import { memoryStore } from '../../../../providers/certificates/memory-store.ts'
import { makeCa } from '../../../../providers/certificates/test-ca.ts'

t.test('changes are events, but not what a node reads as it starts', async (t) => {
  const { store, apply } = memoryStore()
  const ca = makeCa()
  const texts: string[] = []
  const world = { isSynced: false }
  const events = { add: (type, data) => texts.push(observationOf({ type, data, time: '2027-01-01' }).text) }
  announceChanges({ events, readiness: { synced: () => world.isSynced } } as never, store)
  const first = store.storing(ca.issue(['a.test']))
  apply(first)
  world.isSynced = true
  apply(first)
  t.strictSame(texts, [])
  apply(store.storing(ca.issue(['a.test'])))
  apply(...['b', 'c', 'd', 'e'].map((name) => store.storing(ca.issue([`${name}.test`]))))
  apply(store.removing('a.test'))
  t.strictSame(texts, [
    'the certificate a.test was imported',
    'the certificate b.test and 3 more were imported',
    'the certificate a.test was removed',
  ])
})

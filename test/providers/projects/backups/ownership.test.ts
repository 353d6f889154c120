import t from 'tap'
import { claimFor } from '../../../../providers/projects/model/backups/ownership.ts'

const A = { owner: 'a', term: 1, targetId: 't' }
const termOf = (backups: object[], clusterId: string, target: object, hasWritten = false) =>
  claimFor(backups, { clusterId, target: { id: 'other', ...target }, hasWritten })?.term ?? null

t.test('the first cluster owns a repository, also one of an earlier release', async (t) => {
  t.same([termOf([], 'a', {}), termOf([{}], 'a', {}), termOf([{}, A], 'a', {})], [1, 1, 1])
  t.equal(termOf([A, {}], 'b', {}), null)
})

t.test(
  'a takeover holds for the term that the user has seen, whatever the order of the backups',
  async (t) => {
    const B = { owner: 'b', term: 2, targetId: 'u' }
    t.equal(termOf([A], 'b', { takesOver: 1 }), 2)
    t.equal(termOf([B, A], 'a', { id: 't' }), null)
    t.equal(termOf([B, A], 'a', { id: 't', takesOver: 2 }), 3)
    t.equal(termOf([B, { ...A, term: 3 }], 'b', { takesOver: 1 }), null)
  },
)

t.test('a cluster that is restored from a snapshot goes on, and its original stops', async (t) => {
  const copy = { ...A, owner: 'b', term: 2 }
  t.same([termOf([A], 'b', { id: 't' }), termOf([A], 'b', { firstId: 't' })], [2, 2])
  t.equal(termOf([A, copy], 'a', { id: 't' }), null)
  t.equal(termOf([copy], 'a', { id: 't' }, true), null, 'also once its own backups have expired')
})

t.test('of two clusters that have begun at once, exactly one goes on', async (t) => {
  const both = [{ ...A, owner: 'b' }, A]
  t.same([termOf(both, 'a', { id: 't' }), termOf(both, 'b', { id: 't' })], [1, null])
})

import t from 'tap'
import { PeerWire } from '../../../consensus/transport/peer-wire.ts'
import { isShort } from '../../../consensus/transport/short-form.ts'
import { encodeMessage } from '../../../consensus/transport/wire.ts'
import { entriesOf, message } from '../raft/harness.ts'

const BEAT = message({ type: 'heartbeat', from: 'a', to: 'b', term: 3, commit: 1000 })
const ANSWER = message({ type: 'heartbeatResponse', from: 'b', to: 'a', term: 3 })

/** The wire of a, after b has answered its first heartbeat. */
function acquainted(): PeerWire {
  const a = new PeerWire('a')
  a.encode('c', BEAT)
  a.decode('c', 'b', encodeMessage('c', ANSWER))
  return a
}

t.test('a peer gets the short form only while it shows that it reads it', async (t) => {
  t.notOk(isShort(new PeerWire('a').encode('c', BEAT)), 'never heard')
  t.equal(acquainted().encode('c', BEAT).length, 19)
  t.notOk(isShort(acquainted().encode('c', { ...BEAT, term: 4 })), 'not heard in this term')
  t.notOk(isShort(acquainted().encode('c', { ...BEAT, type: 'vote' })))
  const silent = acquainted()
  t.same(
    [1, 2, 3, 4, 5].map(() => isShort(silent.encode('c', BEAT))),
    [true, true, true, true, false],
  )
  const answers = {
    'an older release': encodeMessage('c', ANSWER).fill(0, 3, 4),
    'another cluster': encodeMessage('d', ANSWER),
  }
  for (const [why, answer] of Object.entries(answers)) {
    const a = acquainted()
    a.decode('c', 'b', answer)
    t.notOk(isShort(a.encode('c', BEAT)), why)
  }
})

t.test('the short form keeps every field', async (t) => {
  for (const [i, index] of [0, 127, 128, 16_383, 16_384, 2 ** 32, Number.MAX_SAFE_INTEGER - 4].entries()) {
    const numbers = {
      index,
      logTerm: index + 1,
      commit: index + 2,
      rejectHint: index + 3,
      context: index + 4,
    }
    const flags = { reject: i === 1, transfer: i === 2, lease: i === 3 }
    const sent = message({
      ...BEAT,
      ...numbers,
      ...flags,
      type: 'append',
      entries: entriesOf([2, 3], index + 1),
    })
    const frame = acquainted().encode('c', sent)
    t.ok(isShort(frame))
    t.strictSame(new PeerWire('b').decode('c', 'a', frame), { clusterId: 'c', message: sent })
  }
})

t.test('entries travel in runs to a peer that offers to read them, whatever is unanswered', async (t) => {
  const sent = message({ ...BEAT, type: 'append', entries: entriesOf([2, 3, 3, 3, 3, 3, 3]) })
  const a = acquainted()
  for (let i = 0; i < 6; i++) {
    const frame = a.encode('c', sent)
    t.equal(frame[0], 3)
    t.strictSame(new PeerWire('b').decode('c', 'a', frame).message, sent)
  }
  a.decode('c', 'b', encodeMessage('c', ANSWER).fill(0, 2, 3))
  t.equal(a.encode('c', sent)[0], 2, 'and no longer after a frame without the offer')
})

t.test('a short frame is refused if it is of another cluster, cut, or has a gap', async (t) => {
  const append = (first: number) =>
    acquainted().encode('c', { ...BEAT, type: 'append', entries: entriesOf([3], first) })
  const b = new PeerWire('b')
  const frame = append(1)
  t.throws(() => b.decode('d', 'a', frame), /another cluster/)
  t.throws(() => b.decode('c', 'a', append(2)), /not contiguous/)
  for (let end = 0; end < frame.length; end++)
    t.throws(() => b.decode('c', 'a', frame.subarray(0, end)), { code: 'CST_WIRE' })
})

import t from 'tap'
import { noLeader, outcomeUnknown } from '../../../consensus/errors.ts'
import { Proposer } from '../../../consensus/etcd/proposer.ts'

t.test(
  'a write that is refused after an uncertain attempt ends at once, with an unknown outcome',
  async (t) => {
    const refusal = new Error('Permission denied')
    const failures = [outcomeUnknown(), noLeader()]
    let attempts = 0
    const proposed = new Proposer().propose(
      { type: 'kv.set', key: 'k', value: new Uint8Array(), flags: 0n },
      () => Promise.reject(failures[attempts++] ?? refusal),
      () => attempts < 10,
    )
    await t.rejects(proposed, { code: 'CST_OUTCOME_UNKNOWN' })
    t.equal(attempts, 3)
  },
)

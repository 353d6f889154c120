import { setImmediate as nextTurn } from 'node:timers/promises'
import { ConsensusError, outcomeUnknown } from '../../../consensus/errors.ts'
import { CommandQueue } from '../../../consensus/etcd/command-queue.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'

interface Transaction extends PromiseWithResolvers<readonly number[] | null> {
  readonly sizes: readonly number[]
}

/** A queue whose transactions the test answers. Entries are told apart by their sizes. */
function scene() {
  const sent: Transaction[] = []
  const log = { takesBatches: true }
  const queue = new CommandQueue({
    takesBatches: () => log.takesBatches,
    write(entries) {
      const transaction = {
        ...Promise.withResolvers<readonly number[] | null>(),
        sizes: entries.map(({ length }) => length),
      }
      sent.push(transaction)
      return transaction.promise
    },
  })
  const add = (...sizes: number[]) => Promise.allSettled(sizes.map((size) => queue.add(new Uint8Array(size))))
  const sizes = (count: number) => until(() => sent.length >= count && sent.map(({ sizes }) => sizes))
  return { sent, log, queue, add, sizes }
}

t.test('commands of one turn share a transaction, and each gets its own outcome', async (t) => {
  const { sent, add, sizes } = scene()
  const outcomes = add(1, 2, 3)
  t.strictSame(await sizes(1), [[1, 2, 3]])
  sent[0]?.resolve([10, 20, 30])
  t.match(await outcomes, [{ value: 10 }, { value: 20 }, { value: 30 }])
})

t.test('a transaction that is never answered does not stop later commands', async (t) => {
  const { add, sizes } = scene()
  void add(1)
  await nextTurn()
  void add(2, 3)
  t.strictSame(await sizes(2), [[1], [2, 3]])
})

t.test('a batch is bounded in commands and in bytes, and a larger command goes alone', async (t) => {
  const many = scene()
  void many.add(...Array<number>(1200).fill(1))
  t.strictSame(
    (await many.sizes(3)).map(({ length }) => length),
    [500, 500, 200],
  )
  const large = scene()
  void large.add(100_000, 100_000, 100_000, 1_000_000, 1)
  t.strictSame(await large.sizes(4), [[100_000, 100_000], [100_000], [1_000_000], [1]])
})

t.test('transactions under way and commands that wait are bounded', async (t) => {
  const { sent, log, queue, add } = scene()
  log.takesBatches = false
  void add(...Array<number>(10_000).fill(1))
  t.throws(() => queue.add(new Uint8Array(1)), { code: 'CST_PROPOSAL_DROPPED', retryable: true })
  await nextTurn()
  t.equal(sent.length, 64)
})

t.test('a batch that met the end of batches is sent again one by one', async (t) => {
  const { sent, log, add, sizes } = scene()
  void add(1, 2)
  await sizes(1)
  log.takesBatches = false
  sent[0]?.resolve(null)
  t.strictSame(await sizes(3), [[1, 2], [1], [2]])
})

t.test(
  'an unknown outcome is that of every command, and only a command that is too large alone is refused',
  async (t) => {
    const { sent, add, sizes } = scene()
    const tooLarge = new ConsensusError('CST_PROPOSAL_DROPPED', 'too large')
    const outcomes = add(1, 2, 100)
    await sizes(1)
    sent[0]?.reject(tooLarge)
    t.strictSame(await sizes(3), [[1, 2, 100], [1, 2], [100]])
    sent[1]?.reject(outcomeUnknown())
    sent[2]?.reject(tooLarge)
    const unknown = { reason: { code: 'CST_OUTCOME_UNKNOWN' } }
    t.match(await outcomes, [unknown, unknown, { reason: { code: 'CST_PROPOSAL_DROPPED' } }])
  },
)

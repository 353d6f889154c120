import t from 'tap'
import { type AssignedAddress, nextAddress } from '../../../providers/networks/address-book.ts'
import { assignableIn, SLICES_MAX } from '../../../providers/networks/addresses.ts'
import {
  type Allocation,
  claimed,
  reclaimed,
  released,
  sliceIn,
} from '../../../providers/networks/allocations.ts'

const ROOM = { range: '10.208.0.0/17', avoided: ['10.208.3.0/24', '10.208.70.1/32'] }
const FIRST = { subnet: '10.208.32.0/19', slice: 0 }

function claim(all: readonly Allocation[], name: string, node: string): readonly Allocation[] {
  return claimed(all, { name, node, isInternal: null }, ROOM)
}

t.test('subnets keep clear of routes and of each other, and are free once all hosts have left', async (t) => {
  const all = claim(claim(claim([], 'a', 'n1'), 'b', 'n1'), 'b', 'n2')
  t.same(
    all.map(({ subnet }) => subnet),
    [FIRST.subnet, '10.208.96.0/19'],
  )
  t.throws(() => claim(all, 'c', 'n1'), /set projects.network_range/)
  t.same(
    sliceIn(
      claim(
        released(all, (_, node) => node === 'n1'),
        'c',
        'n1',
      ),
      'c',
      'n1',
    ),
    FIRST,
  )
})

t.test('the slice of a host that has left is given away last', async (t) => {
  let all = released(claim(claim([], 'a', 'n0'), 'a', 'n1'), (_, node) => node === 'n0')
  for (let at = 2; at < SLICES_MAX; at++) all = claim(all, 'a', `n${at}`)
  t.same(sliceIn(claim(all, 'a', 'n0'), 'a', 'n0'), FIRST)
  all = claim(all, 'a', 'late')
  t.same(sliceIn(all, 'a', 'late'), FIRST)
  t.throws(() => claim(all, 'a', 'n0'), /already spans 64 hosts/)
})

t.test('a returning host gets its addresses back unless they were given away', async (t) => {
  const back = (all: readonly Allocation[]) =>
    sliceIn(reclaimed(all, { name: 'a', node: 'n1', isInternal: false }, FIRST), 'a', 'n1')
  t.same([back([]), back(claim([], 'b', 'n2')), back(claim([], 'a', 'n2'))], [FIRST, null, null])
})

t.test('a project that only uses a network leaves it internal', async (t) => {
  t.match(claim(claimed([], { name: 'a', node: 'n1', isInternal: true }, ROOM), 'a', 'n2'), [
    { isInternal: true },
  ])
})

t.test('an address passes to another service only when the slice is full', async (t) => {
  let book: AssignedAddress[] = []
  const assign = (identity: string, inUse: readonly string[] = []): number => {
    const wish = { network: 'a', record: 'shop', identity }
    const address = nextAddress(book, FIRST, wish, new Set(inUse))
    book = [...book.filter((each) => each.address !== address), { ...wish, address }]
    return Number(address.split('.')[3])
  }
  t.same(
    ['web', 'db', 'web', 'web', 'web', 'web', 'web'].map((each) => assign(each)),
    [3, 4, 5, 6, 7, 3, 5],
  )
  t.equal(assign('cache', assignableIn(FIRST).slice(5)), 4)
  t.throws(() => assign('cache', assignableIn(FIRST)), /room for 93 containers/)
})

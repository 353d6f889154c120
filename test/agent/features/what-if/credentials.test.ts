import t from 'tap'
import { orderingBelongings } from '../../../../agent/features/certificates/forecast.ts'
import { dnsBelongings } from '../../../../agent/features/public-dns/belongings.ts'

const leaving = (own: object, other: object, isAlive = true) => ({
  name: 'n1',
  isAlive,
  member: { meta: own },
  others: [{ name: 'n2', meta: other }],
})

t.test('a token for DNS is listed until another host can write as many zones', async (t) => {
  const list = (own: string, other: string, isAlive?: boolean) =>
    dnsBelongings(leaving({ dns: own }, { dns: other }, isAlive), ['/etc/a.token'])
  t.match(list('2', '1'), [
    { steps: [/from n1.*on n2: `sudo install .* a.token \/etc\/a.token`/, /dns check/] },
  ])
  t.match(list('1', '0', false), [{ steps: [/create a new a.token/, /dns check/] }])
  t.same([list('2', '2'), list('0', '0')], [[], []])
})

t.test('so is what only one host has to order certificates', async (t) => {
  t.match(orderingBelongings(leaving({ acme: '7' }, { acme: '3' })), [{ state: 'needed' }])
  t.same(orderingBelongings(leaving({ acme: '7' }, { acme: '6' })), [])
})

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
    dnsBelongings(leaving({ dns: own }, { dns: other }, isAlive), ['/etc/a.token'], {
      configured: [],
      writable: new Map(),
    })
  t.match(list('2', '1'), [
    { steps: [/from n1.*on n2: `sudo install .* a.token \/etc\/a.token`/, /dns check/] },
  ])
  t.match(list('1', '0', false), [{ steps: [/create a new a.token/, /dns check/] }])
  t.same([list('2', '2'), list('0', '0')], [[], []])
})

t.test('so is the only token of one zone, though another host writes as many', async (t) => {
  const list = (writable: object) =>
    dnsBelongings(leaving({ dns: '1' }, { dns: '1' }, 'n1' in writable), [], {
      configured: ['a.test', 'b.test'],
      writable: new Map(Object.entries(writable)),
    })
  t.match(list({ n1: ['a.test'], n2: ['b.test'] }), [{ state: 'needed', text: /\(a.test\)/ }])
  t.match(list({ n2: ['b.test'] }), [{ text: /\(a.test\)/ }], 'of a dead host')
  t.same(list({ n1: ['a.test'], n2: ['a.test'] }), [])
  t.same(list({ n1: ['a.test'] }), [], 'an older release tells only the count')
})

t.test('so is what only one host has to order certificates', async (t) => {
  t.match(orderingBelongings(leaving({ acme: '7' }, { acme: '3' })), [{ state: 'needed' }])
  t.same(orderingBelongings(leaving({ acme: '7' }, { acme: '6' })), [])
})

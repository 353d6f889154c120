import t from 'tap'
import { idOf } from '../../../providers/certificates/certificate.ts'
import { servedOf } from '../../../providers/certificates/served.ts'
import { makeCa } from './test-ca.ts'

const ca = makeCa()
const made = (names: string, from: number, to: number) =>
  ca.issue(names.split(' '), { notBefore: from * 1000, notAfter: to * 1000 }).certificate
const served = (all, second: number) =>
  servedOf(all, second * 1000).certificates.map(({ names }) => names.join(' '))

t.test('a certificate that is not valid now hides no valid one', async (t) => {
  const all = [made('a.example.com', 10, 20), made('*.example.com', 0, 30), made('b.example.org', 0, 5)]
  t.same(served(all, 15), ['*.example.com', 'a.example.com', 'b.example.org'])
  for (const second of [9, 21]) t.same(served(all, second), ['*.example.com', 'b.example.org'])
  t.same(served(all, 31).length, 3, 'where none is valid, all stay')
  t.same(
    [0, 10_000, 20_001, 30_001].map((ms) => servedOf(all, ms).untilMs),
    [5001, 19_000, 30_001, Number.POSITIVE_INFINITY],
  )
})

t.test('a certificate makes way before its end if each of its names has a later one', async (t) => {
  const later = made('*.example.com', 0, 300)
  const all = [made('a.example.com', 0, 100), made('b.example.com example.org', 0, 100), later]
  t.equal(served(all, 89).length, 3)
  t.equal(servedOf(all, 89_000).untilMs, 90_000)
  t.same(served(all, 90), ['*.example.com', 'b.example.com example.org'])
})

t.test('names are those of the alternative names, and give the id', async (t) => {
  const { names, id } = made('WWW.example.com example.com 192.0.2.1', 0, 1)
  t.same(names, ['192.0.2.1', 'example.com', 'www.example.com'])
  t.equal(id, idOf(['example.com', '192.0.2.1', 'www.example.com', 'example.com']))
  t.not(id, idOf(['example.com', '192.0.2.1']))
  t.equal(idOf(['*.example.com']), '*.example.com')
  t.same(ca.issue(['a.example.com', 'x, DNS:bank.example, y']).certificate.names, ['a.example.com'])
})

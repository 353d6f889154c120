import t from 'tap'
import { expiryFindings } from '../../../../../agent/features/certificates/health/expiry-findings.ts'
import type { Certificate } from '../../../../../providers/certificates/certificate.ts'
import { neededOf } from '../../../../../providers/certificates/health/expiry.ts'
import { routedNames } from '../../../../../providers/certificates/health/routed-names.ts'
import type { OrderStatus } from '../../../../../providers/certificates/ordering/status.ts'
import { certificateFor } from '../../../../providers/certificates/health/made-up.ts'
import { DAY_MS, makeCa } from '../../../../providers/certificates/test-ca.ts'

const NOW = Date.UTC(2027, 0, 1)
const ORDERED = { directory: 'https://ca.test' }

function ending(
  names: readonly string[],
  leftDays: number,
  days = 90,
  more: Partial<Certificate> = {},
): Certificate {
  const notAfter = NOW + leftDays * DAY_MS
  return certificateFor(names, { notBefore: notAfter - days * DAY_MS, notAfter, ...more })
}

function order(id: string, more: Partial<OrderStatus> = {}): OrderStatus {
  const times = { renewAt: NOW, nextAttemptAt: null, failures: 0 }
  return {
    id,
    names: [id],
    wantedBy: [],
    state: 'waiting',
    coveredBy: [id],
    challenge: null,
    problem: null,
    ...times,
    ...more,
  }
}

function find(
  all: readonly Certificate[],
  routed: readonly string[] = [],
  orders: readonly OrderStatus[] = [],
) {
  const wanted = new Set(orders.flatMap(({ id, names }) => [id, ...names]))
  const needed = neededOf(all, { ...routedNames([]), terminated: new Set(routed) }, wanted, NOW)
  return expiryFindings(needed, { orders, isOrdering: orders.length > 0, nowMs: NOW })
}
const codes = (...args: Parameters<typeof find>) =>
  find(...args)
    .map(({ code, severity }) => `${severity} ${code}`)
    .join()

t.test('warnings follow the lifetime, from two minutes to ten years', async (t) => {
  const second = 1 / 86_400
  for (const [days, quiet, warn, fail] of [
    [120 * second, 31 * second, 29 * second, 5 * second],
    [160 / 24, 41 / 24, 39 / 24, 7 / 24],
    [90, 23, 22, 2.9],
    [3650, 31, 29, 2.9],
  ] as const) {
    const at = (left: number) => codes([ending(['a.test'], left, days)], ['a.test'])
    t.strictSame(
      [quiet, warn, fail, -second].map(at),
      ['', 'warn certificate-ends', 'fail certificate-ends', 'fail certificate-expired'],
      `${days} days`,
    )
  }
})

t.test('a finding names the date, the cause and the command', async (t) => {
  t.has(find([ending(['*.site.test'], 10)]), [
    {
      id: 'certificate-ends::*.site.test',
      seen: 'the certificate "*.site.test" ends on 2027-01-11 00:00 UTC: it was imported, so the cluster does not renew it',
    },
  ])
  t.match(
    find([ending(['*.site.test'], 10)])[0]?.remedy,
    /set `certificates.email` and run `constellation certificates order '\*.site.test'`.* remove '\*.site.test'`/,
  )
  t.notMatch(find([ending(['a;reboot'], 10)])[0]?.remedy, 'reboot', 'nothing odd gets into a command')
})

t.test('an end that nobody would notice is no finding', async (t) => {
  const old = ending(['a.test', 'b.test'], 5)
  t.equal(
    codes([old, ending(['a.test'], 80), ending(['*.test'], 80)], ['a.test', 'b.test']),
    '',
    'successors',
  )
  t.equal(
    codes([old, ending(['a.test'], 80)], ['a.test', 'b.test']),
    'warn certificate-ends',
    'but not for all names',
  )
  t.equal(
    codes([old, ending(['a.test'], 80)], ['a.test']),
    'warn certificate-ends',
    'Traefik may have routers of its own',
  )
  t.equal(codes([ending(['gone.test'], 1, 90, ORDERED)]), '', 'ordered for a service that is gone')
  t.equal(codes([ending(['gone.test'], -1)]), '', 'expired, and no router has the name')
  t.equal(codes([ending(['a.test'], -1), ending(['*.test'], 80)], ['a.test']), '', 'expired below a wildcard')
  t.match(find([ending(['a.test'], 9, 90, ORDERED)], ['a.test']), [{ seen: /nothing asks for it any more/ }])
})

t.test('a renewal is overdue only if no order says why', async (t) => {
  const at = (left: number, more = {}) =>
    codes([ending(['a.test'], left, 90, ORDERED)], ['a.test'], [order('a.test', more)])
  const failing = { problem: { code: 'x', message: 'y' } }
  t.equal(at(16), '')
  t.equal(at(14), 'warn certificate-overdue')
  t.equal(at(2), 'fail certificate-overdue')
  t.equal(at(14, failing), '')
  t.equal(at(2, failing), 'fail certificate-overdue', 'the finding of the order stays a warning')
  t.equal(at(-1, failing), 'fail certificate-expired')
  const wildcard = order('*.test', { names: ['a.test'], coveredBy: ['a.test'] })
  t.equal(
    codes([ending(['a.test'], 20)], ['a.test'], [wildcard]),
    '',
    'the cluster takes an imported one over',
  )
  t.equal(
    codes([ending(['*.test'], 20)], ['a.test', 'b.test'], [order('a.test')]),
    'warn certificate-ends',
    'but not for b',
  )
})

t.test('an issuer that ends first', async (t) => {
  const issued = (issuerDays: number) =>
    makeCa('Old', { notAfter: NOW + issuerDays * DAY_MS }).issue(['a.test'], {
      notBefore: NOW - 10 * DAY_MS,
      notAfter: NOW + 80 * DAY_MS,
    }).certificate
  t.equal(codes([issued(40)], ['a.test']), '')
  t.match(find([issued(10)], ['a.test']), [
    { severity: 'warn', seen: /2027-01-11.*"Old Intermediate"/, remedy: /import/ },
  ])
  t.equal(codes([issued(-1)], ['a.test']), 'fail certificate-issuer-ends')
  t.equal(
    codes([issued(10)], ['a.test'], [order('a.test', { renewAt: NOW + DAY_MS })]),
    '',
    'the renewal comes first',
  )
  t.match(find([issued(10)], ['a.test'], [order('a.test', { renewAt: NOW + 50 * DAY_MS })]), [
    { remedy: /renew a.test/ },
  ])
})

t.test('500 that end together are six findings', async (t) => {
  const found = find(Array.from({ length: 500 }, (_, i) => ending([`app${i}.test`], 5 + i / 100)))
  t.strictSame(
    found.map(({ id }) => id.replace('certificate-ends::', '')),
    ['app0.test', 'app1.test', 'app2.test', 'app3.test', 'app4.test', 'more'],
  )
  t.match(found.at(-1)?.seen, /"app5.test" ends on .*, and 494 more certificates/)
})

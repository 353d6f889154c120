// @long: run by `npm run test:long`

import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ConsensusError } from '../../../../consensus/errors.ts'
import { CERTIFICATES_MAX } from '../../../../providers/certificates/import/limits.ts'
import {
  acmeEntry,
  authority,
  EXPIRED,
  inDays,
  PUBLIC,
  quotesKey,
  server,
} from '../../../providers/certificates/import/pki.ts'
import { commanded } from './commanded.ts'

const root = authority('Root')
const ca = authority('Issuing', root)
const a = server('a.example.com', ca)
const b = server('b.example.com', ca)
const whole = ({ pem, keyPem }: typeof a) => pem + ca.pem + root.pem + keyPem
const IMPORT = { method: 'POST', url: '/api/v1/certificates/import' } as const

t.test("certbot's folder, twice", async (t) => {
  const { run, store, proposed } = await commanded(t)
  const folder = t.testdir({
    archive: { 'fullchain1.pem': a.pem + ca.pem, 'privkey1.pem': a.keyPem },
    live: { README: 'This directory contains your keys', a: {}, '.hidden': whole(b) },
  })
  const live = join(folder, 'live')
  for (const name of ['fullchain', 'privkey'])
    symlinkSync(`../../archive/${name}1.pem`, join(live, `a/${name}.pem`))
  symlinkSync('..', join(live, 'a/loop'))
  t.match(await run(['import', live, '--dry-run']), {
    code: 0,
    out: /^added {5}a.example.com.*nothing was stored\n$/s,
    err: /^$/,
  })
  t.equal(proposed.length, 0)
  t.match(await run(['import', live]), {
    code: 0,
    out: /^added {5}a.example.com: valid until/,
    err: /^note: access control is off[^\n]*\n$/,
  })
  t.same(
    [store.certificates.get('a.example.com')?.chain, store.keyOf('a.example.com')],
    [a.pem + ca.pem, a.keyPem],
  )
  t.match(await run(['import', live]), { code: 0, out: /^unchanged a.example.com[^\n]*\n$/, err: /^$/ })
  t.equal(proposed.length, 1)
})

t.test('a refused one replaces nothing, and the others are stored', async (t) => {
  const { run, store, put } = await commanded(t)
  put({ ...a, pem: a.pem + ca.pem })
  const next = server('a.example.com', ca, { notBefore: inDays(-0.01), notAfter: inDays(100) })
  const folder = t.testdir({ 'a.crt': next.pem + ca.pem, 'a.key': a.keyPem, 'b.pem': whole(b) })
  const { code, out, err } = await run(['import', folder, join(folder, 'typo')])
  t.equal(code, 1)
  t.match(out, /^added {5}b.example.com/)
  t.match(err, `refused   a.example.com in ${folder}/a.crt: the key in ${folder}/a.key does not belong to it`)
  t.match(err, `refused   ${folder}/typo: it does not exist`)
  const lone = await run(['import', '-', '--private-ca', '--json'], { input: next.pem + next.keyPem })
  t.match(JSON.parse(lone.out).results, [
    { source: 'standard input', outcome: 'refused', code: 'incomplete-chain' },
  ])
  t.same(
    [store.certificates.get('a.example.com')?.chain, store.keyOf('a.example.com')],
    [a.pem + ca.pem, a.keyPem],
  )
  t.match((await run(['import', '-'], { input: '-----BEGIN PKCS7-----' })).err, 'pkcs7 -print_certs -in FILE')
  t.match(await run(['import', '-'], { input: '' }), { code: 1, err: /no certificate that can be imported/ })
})

t.test('what replaces what', async (t) => {
  const { run, put, store, secrets } = await commanded(t)
  const over = async (present: typeof a, offered: typeof a, ...flags: string[]) => {
    put({ ...present, pem: present.pem + ca.pem })
    const { code, out } = await run(['import', '-', '--json', ...flags], { input: whole(offered) })
    const [result] = JSON.parse(out).results
    t.equal(store.keyOf('a.example.com'), (result.code === null ? offered : present).keyPem)
    return `${code} ${result.outcome} ${result.code}`
  }
  const lasting = (from: number, to: number) =>
    server('a.example.com', ca, { notBefore: inDays(from), notAfter: inDays(to) })
  const selfSigned = server('a.example.com', null, { notAfter: inDays(3650) })
  t.equal(await over(lasting(-60, 30), a), '0 replaced null')
  t.equal(await over(a, lasting(-60, 30)), '0 skipped older')
  t.equal(await over(a, lasting(-60, 30), '--force'), '0 replaced null')
  t.equal(
    await over(lasting(-10, 80), lasting(-1, 44)),
    '0 replaced null',
    'a renewal with a shorter lifetime',
  )
  t.equal(await over(a, selfSigned), '1 refused less-trusted')
  t.equal(await over(server('a.example.com', ca, {}, [PUBLIC]), lasting(-1, 300)), '1 refused less-trusted')
  t.equal(await over(selfSigned, lasting(-60, 30)), '0 replaced null')
  t.equal(await over(server('a.example.com', ca, EXPIRED), selfSigned), '0 replaced null')

  put(a, 'https://ca.test/dir')
  await run(['import', '-'], { input: whole(a) })
  t.match(
    store.certificates.get('a.example.com'),
    { chain: a.pem + ca.pem, directory: 'https://ca.test/dir' },
    'a better chain',
  )
  secrets.locked.add('certificate/b.example.com')
  t.match(
    await run(['import', '-'], { input: whole(b) }),
    { out: /^replaced/ },
    'one that cannot be decrypted',
  )
})

t.test('a less trusted one does not hide a certificate for other names unasked', async (t) => {
  const { run, store } = await commanded(t)
  const wildcard = server('*.example.com', ca)
  const own = (days: number) => server(['a.example.com', 'a.lan'], null, { notAfter: inDays(days) })
  const imported = (made: readonly (typeof a)[], ...flags: string[]) =>
    run(['import', '-', ...flags], { input: made.map(whole).join('') })
  t.match(await imported([own(100), wildcard]), {
    code: 1,
    err: /self-signed.* "\*.example.com" from "Issuing".*--force/,
  })
  t.same([...store.certificates.keys()], ['*.example.com'])
  t.equal((await imported([own(100)], '--force')).code, 0)
  t.equal((await imported([own(200)])).code, 0, 'its renewal needs no flag')
  t.match(
    (await imported([wildcard])).out,
    /^unchanged.*Traefik prefers the less trusted "a.lan\+\w+"; remove that/,
  )
})

t.test('an account does not replace a working one unasked', async (t) => {
  const { run, store, apply } = await commanded(t)
  const file = (n: number, { key }: typeof a, Certificates: unknown = null) => {
    const Account = {
      Registration: { uri: `https://ca.test/acct/${n}` },
      PrivateKey: key.export({ type: 'pkcs8', format: 'der' }).toString('base64'),
    }
    return { input: JSON.stringify({ le: { Account, Certificates } }) }
  }
  apply(store.storingAccount('https://ca.test', { url: null, key: ca.keyPem }))
  t.match(await run(['import', '-'], file(1, a)), {
    code: 0,
    out: /^replaced {2}account at ca.test.*\n.*set certificates.directory/,
  })
  t.match(await run(['import', '-'], file(1, a)), { code: 0, out: /^unchanged/ })
  t.match(await run(['import', '-'], file(2, b)), {
    code: 0,
    out: /^skipped.*keeps its account https:\/\/ca.test\/acct\/1; --replace-account/,
  })
  t.same(store.account('https://ca.test'), { url: 'https://ca.test/acct/1', key: a.keyPem })
  await run(['import', '-', '--replace-account'], file(2, b))
  t.same(store.account('https://ca.test'), { url: 'https://ca.test/acct/2', key: b.keyPem })
  const old = server('a.example.com', ca, EXPIRED)
  const expired = acmeEntry('a.example.com', old.pem + ca.pem, old.keyPem)
  t.equal((await run(['import', '-'], file(2, b, [expired]))).code, 1, 'nothing but expired ones')
  t.equal(
    (await run(['import', '-'], file(2, b, [expired, acmeEntry('b', b.pem + ca.pem, b.keyPem)]))).code,
    0,
  )
})

t.test('many go in several transactions, and a second run takes what is left', async (t) => {
  const { run, store, proposed, secrets } = await commanded(t)
  const input = Array.from({ length: 55 }, (_, n) => whole(server(`h${n}.example.com`, ca))).join('')
  secrets.refresh = async () => {
    if (proposed.length > 0) throw new ConsensusError('CST_NO_LEADER', 'no leader')
  }
  t.match(await run(['import', '-'], { input }), {
    code: 1,
    out: /\n50 added\n$/,
    err: /No cluster leader; start the hosts .*; run the command again/,
  })
  let elections = 2
  secrets.refresh = async () => {
    if (elections-- > 0) throw new ConsensusError('CST_NO_LEADER', 'no leader')
  }
  t.match(await run(['import', '-'], { input }), { code: 0, out: /\n5 added, 50 unchanged\n$/ })
  t.same([store.certificates.size, proposed.length], [55, 2])

  const certificates = store.certificates as Map<string, unknown>
  for (let n = certificates.size; n < CERTIFICATES_MAX - 1; n++)
    certificates.set(`filler-${n}`, { names: [] })
  const renewed = server('h1.example.com', ca, { notAfter: inDays(100) })
  const { out } = await run(['import', '-', '--json'], { input: whole(a) + whole(b) + whole(renewed) })
  t.match(JSON.parse(out).results, [{ outcome: 'added' }, { code: 'limit' }, { outcome: 'replaced' }])
})

t.test('passphrases and keys are never repeated', async (t) => {
  const { run } = await commanded(t)
  const key = a.key.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'open sesame' })
  const file = join(t.testdir({ all: a.pem + ca.pem + key }), 'all')
  t.match(await run(['import', file, '--passphrase-file', '-'], { input: 'open sesame\r\n' }), {
    code: 0,
    out: /^added/,
  })
  t.match(await run(['import', file, '--passphrase-file', 'open sesame']), { code: 1, err: /^(?!.*sesame)/ })
  for (const args of [[a.keyPem], ['--', a.keyPem], [`Bag Attributes\n${a.keyPem}`], [btoa(a.keyPem)]]) {
    const { code, out, err } = await run(['import', ...args])
    t.same([code, quotesKey(out + err, a.keyPem)], [64, false])
  }
})

t.test('the agent trusts nothing that it is sent', async (t) => {
  const { app, store, secrets, proposed } = await commanded(t)
  const old = server('a.example.com', ca, EXPIRED)
  const chain = a.pem + ca.pem
  const certificates = [
    { chain, key: b.keyPem },
    { chain: a.pem, key: a.keyPem },
    { chain: old.pem + ca.pem, key: old.keyPem },
    { chain: a.keyPem, key: chain },
    { chain, key: chain },
    { chain: chain.repeat(7), key: a.keyPem },
  ]
  const accounts = [
    { url: a.keyPem, key: a.keyPem },
    { url: 'https://ca.test/1', key: '' },
  ]
  const answer = await app.inject({ ...IMPORT, payload: { certificates, accounts } })
  t.same(
    answer.json().outcomes.map(({ code }: { code: string }) => code),
    [
      'wrong-key',
      'incomplete-chain',
      'expired',
      'no-certificate',
      'no-key',
      'limit',
      'unreadable',
      'unusable-key',
    ],
  )
  t.notOk(quotesKey(answer.body, a.keyPem))
  const good = { certificates: [{ chain: a.keyPem + chain + root.pem, key: chain + a.keyPem }] }
  for (const payload of [
    JSON.stringify(good).slice(0, -9),
    { ...good, dry_run: true },
    { ...good, dryRun: 'yes' },
    { [a.keyPem]: 1 },
  ]) {
    const { statusCode, body } = await app.inject({ ...IMPORT, payload })
    t.same([statusCode, quotesKey(body, a.keyPem)], [400, false])
  }
  const proxied = await app.inject({ ...IMPORT, payload: good, headers: { 'x-forwarded-for': '192.0.2.1' } })
  t.match(proxied, { statusCode: 403, body: /only from this host or over HTTPS/ })
  t.equal(proposed.length, 0)
  await app.inject({ ...IMPORT, payload: good })
  t.same(
    [store.certificates.get('a.example.com')?.chain, store.keyOf('a.example.com')],
    [chain, a.keyPem],
    'it writes the PEM anew',
  )

  secrets.storing = () => {
    throw new Error('it needs a cluster key')
  }
  const keyless = await app.inject({
    ...IMPORT,
    payload: { certificates: [{ chain: b.pem + ca.pem, key: b.keyPem }], dryRun: true },
  })
  t.match(keyless, { statusCode: 409, body: /constellation keygen/ })
})

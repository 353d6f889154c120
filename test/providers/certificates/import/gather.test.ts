import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto'
import * as x509 from '@peculiar/asn1-x509'
import t from 'tap'
import { extension } from '../../../../runtime/x509.ts'
import { acmeEntry, authority, EXPIRED, gatherFrom, IS_CA, inDays, PUBLIC, quotesKey, server } from './pki.ts'

const root = authority('Root')
const ca = authority('Issuing', root)
const a = server('a.example.com', ca)
const b = server(['b.example.com', '*.b.example.com'], ca)
const whole = ({ pem, keyPem }: typeof a) => pem + ca.pem + keyPem
const pairOf = ({ pem, keyPem }: typeof a) => [pem + ca.pem, keyPem]
const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey

t.test('certificates find their keys in any file', async (t) => {
  t.match(gatherFrom({ keys: b.keyPem + a.keyPem, certificates: a.pem + b.pem, ca: ca.pem }), {
    pairs: [pairOf(a), pairOf(b)],
    lines: [],
  })
  const twin = server('c.example.com', ca, { key: a.key })
  t.same(gatherFrom({ a: whole(a), twin: twin.pem }).pairs, [pairOf(a), pairOf(twin)], 'one key for two')
})

t.test('a missing or wrong key costs only its own certificate', async (t) => {
  t.match(gatherFrom({ 'a.crt': a.pem + ca.pem, 'b.key': b.keyPem }), {
    lines: ['refused wrong-key: a.example.com in a.crt'],
    message: /^the key in b.key does not belong to it/,
  })
  t.same(
    gatherFrom({ 'a.crt': a.pem + ca.pem, 'ca.key': ca.keyPem }).lines[0],
    'refused wrong-key: a.example.com in a.crt',
  )
  t.match(gatherFrom({ a: a.pem, b: whole(b) }), {
    pairs: [pairOf(b)],
    lines: ['refused no-key: a.example.com in a'],
  })
  t.same(gatherFrom({ key: a.keyPem }).lines, ['refused no-certificate: key in key'])
  t.same(gatherFrom({ key: a.keyPem, b: whole(b) }).lines, ['skipped no-certificate: key in key'])
  t.match(gatherFrom({ 'chain.pem': ca.pem, key: a.keyPem }), {
    pairs: [],
    message: /^it is the certificate of a CA/,
  })
})

t.test('the key of a CA is never taken', async (t) => {
  t.match(gatherFrom({ a: whole(a), ca: ca.keyPem }), {
    pairs: [pairOf(a)],
    lines: ['skipped authority: "Issuing" in a'],
  })
  t.match(gatherFrom({ ca: ca.pem + root.pem + ca.keyPem }), {
    pairs: [],
    lines: ['refused authority: "Issuing" in ca'],
  })
  const named = server('ca.example.com', null, { notAfter: inDays(1000) }, [IS_CA])
  const below = server('a.example.com', named)
  t.same(
    gatherFrom({ a: below.pem + below.keyPem, ca: named.pem + named.keyPem }).pairs,
    [[below.pem, below.keyPem]],
    'nor of one with a host name',
  )
})

t.test('a self-signed certificate that was made again for its key is no CA', async (t) => {
  const first = server('a.example.com', null, { notAfter: inDays(10) }, [IS_CA])
  const second = server('a.example.com', null, { key: first.key }, [IS_CA])
  t.same(gatherFrom({ first: first.pem, second: second.pem, key: first.keyPem }).pairs, [
    [second.pem, first.keyPem],
  ])
})

t.test('what no client would take', async (t) => {
  const forClients = extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage([x509.id_kp_clientAuth]))
  const withKey = (key: KeyObject) => server('a.example.com', ca, { key })
  const cases = [
    [server('a.example.com', ca, EXPIRED), 'expired', /^it expired on 20.* UTC; renew it/],
    [
      server('a.example.com', ca, { notBefore: inDays(1) }),
      'not-yet-valid',
      /not valid before .* clock shows/,
    ],
    [server([], ca), 'no-names', /no subject alternative name/],
    [server('a.example.com', ca, {}, [forClients]), 'unusable-certificate', /lacks serverAuth/],
    [server('a.example.com', ca, {}, [IS_CA]), 'authority', /of a CA/],
    [server('a.example.com', authority('(STAGING) Wannabe Watercress R11')), 'staging', /production/],
    [server(`${'a'.repeat(250)}.com`, ca), 'unusable-certificate', /253 characters/],
    [
      server(
        Array.from({ length: 1500 }, (_, n) => `host-${n}.example.com`),
        ca,
      ),
      'limit',
      /fewer names/,
    ],
    [
      withKey(generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey),
      'unusable-key',
      /RSA with 1024 bits/,
    ],
    [withKey(generateKeyPairSync('rsa-pss', { modulusLength: 1024 }).privateKey), 'unusable-key', /RSA-PSS/],
    [withKey(generateKeyPairSync('ec', { namedCurve: 'secp256k1' }).privateKey), 'unusable-key', /secp256k1/],
    [withKey(generateKeyPairSync('ed448').privateKey), 'unusable-key', /ED448/],
  ] as const
  for (const [made, code, message] of cases)
    t.match(
      gatherFrom({ bad: made.pem + made.keyPem, good: whole(b) }),
      { pairs: [pairOf(b)], leftOut: [{ outcome: 'refused', source: 'bad', code, message }] },
      String(message),
    )
  const edwards = withKey(generateKeyPairSync('ed25519').privateKey)
  t.match(gatherFrom({ a: whole(edwards) + root.pem }).certificates, [{ notes: [/browsers do not support/] }])
})

t.test('a key with one wrong letter still matches its certificate, and is refused', async (t) => {
  for (const [key, type, fromEnd] of [
    [a.key, 'sec1', 100],
    [rsa, 'pkcs1', 10],
    [rsa, 'pkcs1', 200],
    [rsa, 'pkcs1', 800],
  ] as const) {
    const der = key.export({ type, format: 'der' })
    der.writeUInt8(der.readUInt8(der.length - fromEnd) ^ 1, der.length - fromEnd)
    const { pem } = server('a.example.com', ca, { key })
    t.equal(createPrivateKey({ key: der, format: 'der', type }).type, 'private')
    t.match(gatherFrom({ a: pem + ca.pem, der }), { pairs: [], message: /^its key is damaged/ })
  }
})

t.test('of several for the same names the one that lasts longest is taken', async (t) => {
  const expired = server('a.example.com', ca, EXPIRED)
  const older = server('a.example.com', ca, { notBefore: inDays(-60), notAfter: inDays(30) })
  t.match(gatherFrom({ cert1: whole(expired), cert3: whole(a), cert2: whole(older) }), {
    pairs: [pairOf(a)],
    lines: ['skipped older: a.example.com in cert1', 'skipped older: a.example.com in cert2'],
  })
  t.same(
    gatherFrom({ cert2: whole(older), cert3: a.pem }).lines,
    ['refused no-key: a.example.com in cert3'],
    'a broken renewal is heard',
  )
})

t.test('a forgotten self-signed one does not win by its ten years', async (t) => {
  const snakeoil = server('a.example.com', null, { notAfter: inDays(3650) })
  t.match(gatherFrom({ snakeoil: snakeoil.pem + snakeoil.keyPem, a: whole(a) }), {
    pairs: [pairOf(a)],
    lines: ['skipped less-trusted: a.example.com in snakeoil'],
  })
})

t.test('acme.json', async (t) => {
  const PrivateKey = rsa.export({ type: 'pkcs1', format: 'der' }).toString('base64')
  const account = (uri: string) => ({
    Email: 'a@example.com',
    Registration: { body: { status: 'valid' }, uri },
    PrivateKey,
    KeyType: '4096',
  })
  const entry = (made: typeof a, issuer = ca) =>
    acmeEntry('x.example.com', `${made.pem}\n${issuer.pem}`, made.keyPem)
  const staging = authority('(STAGING) Counterfeit Cashew R10')
  const file = JSON.stringify(
    {
      web: {
        Account: account('https://ca.test/acct/1'),
        Certificates: [entry(server('old.example.com', ca, EXPIRED)), entry(a)],
      },
      dns: { Account: account('https://ca.test/acct/2'), Certificates: [entry(b), entry(a)] },
      trial: {
        Account: account('https://acme-staging.ca.test/acct/3'),
        Certificates: [entry(server('a.example.com', staging, { notBefore: inDays(-0.01) }), staging)],
      },
      unused: { Account: null, Certificates: null },
      unconfirmed: { Account: { PrivateKey, Registration: null }, Certificates: null },
    },
    null,
    2,
  )
  const expected = {
    pairs: [pairOf(a), pairOf(b)],
    accounts: [{ url: 'https://ca.test/acct/1', key: rsa.export({ type: 'pkcs8', format: 'pem' }) }],
    lines: [
      'skipped other-account: account at ca.test in f, resolver "dns"',
      'skipped staging: account at acme-staging.ca.test in f, resolver "trial"',
      'skipped expired: old.example.com in f, resolver "web"',
      'skipped staging: a.example.com in f, resolver "trial"',
    ],
  }
  t.match(gatherFrom({ f: file }), expected)
  t.match(gatherFrom({ f: Buffer.from(`\ufeff${file}`, 'utf16le') }), expected)
  t.match(
    gatherFrom({ f: file, g: file }),
    { pairs: expected.pairs, accounts: expected.accounts },
    'of two hosts',
  )

  const one = (entry: object) => gatherFrom({ f: JSON.stringify({ le: { Certificates: [entry] } }) })
  t.same(
    one(acmeEntry('a.example.com', a.pem, a.keyPem)).pairs,
    [[a.pem, a.keyPem]],
    'a private CA that signs with its root',
  )
  const bought = server('a.example.com', ca, {}, [PUBLIC])
  t.match(one(acmeEntry('a.example.com', bought.pem, bought.keyPem)).leftOut, [
    { outcome: 'refused', code: 'incomplete-chain' },
  ])
  t.match(one(acmeEntry('a.example.com', a.pem + ca.pem, b.keyPem)).leftOut, [
    { outcome: 'refused', code: 'wrong-key' },
  ])
  t.same(one({ ...entry(a), key: null }).lines, ['refused unreadable: x.example.com in f, resolver "le"'])
  const { domain, certificate, key } = entry(a)
  const first = {
    Account: null,
    Certificates: [{ Domain: { Main: domain.main }, Certificate: certificate, Key: key }],
  }
  t.same(gatherFrom({ f: JSON.stringify(first) }).pairs, [pairOf(a)], 'of Traefik 1.7')

  for (const f of ['', '{}\n']) t.equal(gatherFrom({ f }).message, 'it is empty')
  const at = file.indexOf(btoa(a.keyPem))
  for (const f of [file.slice(0, at + 100), file.slice(0, at - 1) + file.slice(at)]) {
    const { lines, message, pairs } = gatherFrom({ f })
    t.same([lines, pairs], [['refused unreadable:  in f'], []])
    t.notOk(quotesKey(message, a.keyPem))
  }
})

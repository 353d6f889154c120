import { createPrivateKey, generateKeyPairSync, randomBytes, X509Certificate } from 'node:crypto'
import type { Test } from 'tap'
import type { AcmeClient } from '../../../../providers/certificates/acme/client.ts'
import { newKey } from '../../../../providers/certificates/acme/keys.ts'
import { describeCertificate } from '../../../../providers/certificates/certificate.ts'
import { Customer, failureOf, type Publish, signal } from './customer.ts'

/** Its first two bytes make `-` and `_` in base64url. */
export const EXTERNAL_ACCOUNTS = {
  'customer-1': Buffer.of(0xfb, 0xff, ...randomBytes(30)).toString('base64url'),
}
export const PROFILE = { name: 'short', lifetimeS: 600 }

/** A CA that behaves like pebble, and really looks at challenges. */
interface Subject {
  readonly client: AcmeClient
  readonly root: string
  readonly publish: Publish
}

/** What the client does with a CA. Pebble and the fake both pass it, which keeps the fake honest. */
export async function conforms(t: Test, { client, root, publish }: Subject): Promise<void> {
  const customer = await Customer.register(client, publish)
  const { account } = customer
  const directory = await client.directory(signal)

  await t.test('an account is made once, and found by its key', async (t) => {
    t.match(await client.createAccount(account.key, { email: null }, signal), {
      url: account.url,
      status: 'valid',
    })
    t.match(await client.findAccount(account.key, signal), {
      url: account.url,
    })
    t.equal(await client.findAccount(await newKey(), signal), null)
    const stranger = { ...account, url: `${account.url}0f` }
    t.match(await failureOf(client.newOrder(stranger, { names: ['a.example.com'] }, signal)), {
      code: 'ACME_REFUSED',
      type: 'accountDoesNotExist',
    })
  })

  await t.test(
    'a name, its wildcard, an address and a name too long for a common name get one certificate',
    async (t) => {
      const names = ['*.b.example.com', '127.0.0.1', 'b.example.com', `${'x'.repeat(63)}.example.com`]
      const key = await newKey()
      const chain = await customer.obtain({ names }, key)
      const [leaf, issuer] = chain.split(/(?=-----BEGIN)/).map((pem) => new X509Certificate(pem))
      t.same(describeCertificate(chain).names, names)
      t.ok(leaf?.checkPrivateKey(createPrivateKey(key)))
      t.ok(issuer && leaf?.verify(issuer.publicKey) && issuer.verify(new X509Certificate(root).publicKey))
    },
  )

  await t.test('keys of each kind sign requests and get certificates', async (t) => {
    const onCurve = (namedCurve: string) =>
      generateKeyPairSync('ec', { namedCurve }).privateKey.export({ type: 'sec1', format: 'pem' })
    const keys = [await newKey('rsa2048'), onCurve('P-384'), onCurve('P-521')]
    for (const [i, key] of keys.entries()) {
      const names = [`c${i}.example.com`]
      t.ok(new X509Certificate(await customer.obtain({ names }, key)).checkPrivateKey(createPrivateKey(key)))
      t.same(
        describeCertificate(await (await Customer.register(client, publish, key)).obtain({ names })).names,
        names,
      )
    }
  })

  await t.test('a challenge without its answer makes the order invalid, and says why', async (t) => {
    const order = await new Customer(client, account, () => {}).prove(await customer.open('d.example.com'))
    t.equal(order.status, 'invalid')
    t.match(await client.authorization(account, order.authorizationUrls[0] ?? '', signal), {
      status: 'invalid',
      name: 'd.example.com',
      problem: { type: 'unauthorized' },
    })
  })

  await t.test('a step that comes too early or twice is refused', async (t) => {
    const order = await customer.open('e.example.com')
    const finalize = async () => failureOf(client.finalize(account, order, await newKey(), signal))
    const { challenges } = await client.authorization(account, order.authorizationUrls[0] ?? '', signal)
    t.match(await finalize(), { code: 'ACME_REFUSED', status: 403, type: 'orderNotReady' })
    await customer.finish(await customer.prove(order))
    t.match(await finalize(), { code: 'ACME_REFUSED', status: 403, type: 'orderNotReady' })
    const used = challenges.find(({ type }) => type === 'http-01')?.url ?? ''
    t.match(await failureOf(client.validate(account, used, signal)), { status: 400, type: 'malformed' })
  })

  await t.test('an account does not see the orders of another', async (t) => {
    const other = await Customer.register(client)
    const { url } = await other.open('f.example.com')
    t.match(await failureOf(client.order(account, url, signal)), {
      status: 403,
      type: 'unauthorized',
    })
    t.match(await failureOf(client.order(other.account, `${url}00`, signal)), {
      code: 'ACME_REFUSED',
      status: 404,
    })
  })

  await t.test('a renewal names what it replaces, where the CA gives renewal information', async (t) => {
    const request = { names: ['g.example.com'] }
    const replaces = await customer.obtain(request)
    const info = await client.renewalInfo(replaces, signal)
    await customer.obtain({ ...request, replaces })
    if (directory.renewalInfo === null) return void t.equal(info, null)
    const { notBefore, notAfter } = describeCertificate(replaces)
    t.ok(info && info.start > (notBefore + notAfter) / 2 && info.end < notAfter)
    t.equal(info?.retryAfterMs, 6 * 3_600_000)
    t.match(await failureOf(client.newOrder(account, { ...request, replaces }, signal)), {
      status: 409,
      type: 'alreadyReplaced',
    })
  })

  if (!directory.profiles.includes(PROFILE.name)) return
  await t.test('a profile sets the lifetime', async (t) => {
    const names = ['h.example.com']
    const { notBefore, notAfter } = describeCertificate(
      await customer.obtain({ names, profile: PROFILE.name }),
    )
    t.ok(Math.abs(notAfter - notBefore - PROFILE.lifetimeS * 1000) <= 1000)
    t.match(await failureOf(client.newOrder(account, { names, profile: 'other' }, signal)), {
      code: 'ACME_REFUSED',
    })
  })
}

/** For a CA that knows `EXTERNAL_ACCOUNTS`. */
export async function bindsAccounts(t: Test, client: AcmeClient): Promise<void> {
  const hmacKey = EXTERNAL_ACCOUNTS['customer-1']
  const create = async (externalAccount: { keyId: string; hmacKey: string } | null) =>
    client.createAccount(await newKey(), { email: null, externalAccount }, signal)
  t.ok((await client.directory(signal)).externalAccountRequired)
  t.match(await failureOf(create(null)), { code: 'ACME_REFUSED', type: 'externalAccountRequired' })
  t.match(await failureOf(create({ keyId: 'customer-2', hmacKey })), { type: 'unauthorized' })
  t.match(await failureOf(create({ keyId: 'customer-1', hmacKey: `A${hmacKey.slice(1)}` })), {
    type: 'unauthorized',
  })
  t.match(await failureOf(create({ keyId: 'customer-1', hmacKey: 'no key' })), { code: 'ACME_BAD_INPUT' })
  t.match(await create({ keyId: 'customer-1', hmacKey }), { status: 'valid' })
  const base64 = `${Buffer.from(hmacKey, 'base64url').toString('base64')}\n`
  t.match(
    await create({ keyId: 'customer-1', hmacKey: base64 }),
    { status: 'valid' },
    'also as a line of base64',
  )
}

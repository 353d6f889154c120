/* The real `oidc-provider` on loopback, with switches that make it misbehave. */
import { generateKeyPairSync, type KeyPairKeyObjectResult, randomUUID, sign } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import Provider from 'oidc-provider'
import type { Test } from 'tap'
import { CALLBACK_PATH, type FinishJson, type StartJson } from '../../../../agent/features/oidc/json.ts'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { makeCa } from '../../../providers/certificates/test-ca.ts'

/** The claims that each fault puts into an ID token, which is then properly signed. */
const WRONG_CLAIMS = {
  nonce: () => ({ nonce: 'another' }),
  issuer: () => ({ iss: 'https://other.example' }),
  audience: () => ({ aud: 'another-client' }),
  expired: () => ({ exp: Math.floor(Date.now() / 1000) - 600 }),
  early: () => ({ nbf: Math.floor(Date.now() / 1000) + 600 }),
}

/** `old-key`: it signs with the key that `rotateKey` has withdrawn. `clock`: its Date header is an hour ahead. */
export type Fault =
  | keyof typeof WRONG_CLAIMS
  | 'state'
  | 'signature'
  | 'unsigned'
  | 'old-key'
  | 'denied'
  | 'down'
  | 'silent'
  | 'clock'

export type Account = { readonly sub: string } & Record<string, unknown>

export const ANN: Account = {
  sub: '1',
  email: 'ann@example.org',
  email_verified: true,
  preferred_username: 'ann',
  groups: ['shop'],
}

interface ProviderOptions {
  /** The origin under which people reach the cluster. */
  readonly url: string
  /** It speaks HTTPS, with a root certificate of its own. */
  readonly hasTls?: boolean
}

export class TestProvider {
  /** Who signs in. There is no form. */
  account = ANN
  fault: Fault | null = null
  /** Replaces fields of its description. */
  metadata: object = {}
  /** Further claims of its ID tokens. By itself it tells address and groups only in the userinfo. */
  idClaims: object = {}
  /** Runs before it answers a code. */
  beforeTokens = async (): Promise<unknown> => null
  /** The paths of all requests so far. */
  readonly requests: string[] = []
  /** For PUT /api/v1/access/oidc, together with `groups` or `emails`. */
  readonly settings: { issuer: string; clientId: string; clientSecret: string; url: string; ca?: string }
  #keysUsed = 0
  #key = nthKey(this.#keysUsed++)
  #oldKey = nthKey(this.#keysUsed++)
  #provider: Provider

  constructor(place: { issuer: string; url: string; ca?: string }) {
    this.settings = { ...place, clientId: 'constellation', clientSecret: `s+:%${randomUUID()}` }
    this.#provider = this.#build()
  }

  /** Restarts the provider with a new signing key, and withdraws the old one. */
  rotateKey(): void {
    this.#oldKey = this.#key
    this.#key = nthKey(this.#keysUsed++)
    this.#provider = this.#build()
  }

  /** Plays a browser that opens this page of the provider, and returns the address to which it is sent back. */
  async authorize(page: string): Promise<string> {
    const cookies: string[] = []
    let url = page
    while (new URL(url).origin === this.settings.issuer) {
      const { headers, text } = await httpRequest(url, {
        headers: { cookie: cookies.join('; ') },
        bytesMax: 2 ** 20,
        connection: { ca: this.settings.ca },
      })
      if (headers.location === undefined) throw new Error(`the provider stops at ${url}: ${text}`)
      cookies.unshift(...(headers['set-cookie'] ?? []).map((cookie) => cookie.replace(/;.*/, '')))
      url = new URL(headers.location, url).href
    }
    return url
  }

  readonly serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    this.requests.push(request.url?.replace(/\?.*/, '') ?? '')
    if (this.fault === 'down') return void request.socket.destroy()
    if (this.fault === 'silent') return
    if (this.fault === 'clock') response.setHeader('date', new Date(Date.now() + 3_600_000).toUTCString())
    // It forgets the session of a browser, so that each sign-in is that of the present `account`.
    request.headers.cookie = request.headers.cookie?.replace(/\b_session[^;]*;? ?/g, '')
    const provider = this.#provider
    if (!request.url?.startsWith('/interaction/')) return provider.callback()(request, response)
    const { params } = await provider.interactionDetails(request, response)
    const login = { accountId: this.account.sub }
    const grant = new provider.Grant({ ...login, clientId: params.client_id })
    grant.addOIDCScope(params.scope)
    const result =
      this.fault === 'denied'
        ? { error: 'access_denied' }
        : { login, consent: { grantId: await grant.save() } }
    await provider.interactionFinished(request, response, result)
  }

  #build(): Provider {
    const { issuer, clientId, clientSecret, url } = this.settings
    const provider = withoutWarnings(issuer, {
      clients: [{ client_id: clientId, client_secret: clientSecret, redirect_uris: [url + CALLBACK_PATH] }],
      jwks: { keys: [{ ...this.#key.privateKey.export({ format: 'jwk' }), kid: this.#key.kid }] },
      claims: {
        email: ['email', 'email_verified'],
        profile: ['preferred_username', 'name'],
        groups: ['groups'],
      },
      findAccount: (_context, accountId) => ({ accountId, claims: () => this.account }),
      features: { devInteractions: { enabled: false } },
      pkce: { required: () => true },
      cookies: { keys: [clientSecret] },
      ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
      renderError(context, error) {
        context.body = error
      },
    })
    provider.use(async (context, next) => {
      await next()
      const location = context.response.get('location')
      if (this.fault === 'state' && location)
        context.set('location', location.replace(/state=[^&]*/, 'state=another'))
      if (context.oidc?.route === 'discovery') Object.assign(context.body, this.metadata)
      if (context.body?.id_token === undefined) return
      await this.beforeTokens()
      context.body.id_token = this.#altered(context.body.id_token)
    })
    return provider
  }

  #altered(idToken: string): string {
    const { fault, idClaims } = this
    if (fault === null && Object.keys(idClaims).length === 0) return idToken
    const claims = JSON.parse(Buffer.from(idToken.split('.')[1] ?? '', 'base64url').toString())
    const header = {
      alg: fault === 'unsigned' ? 'none' : 'RS256',
      kid: (fault === 'old-key' ? this.#oldKey : this.#key).kid,
    }
    const signed = [header, { ...claims, ...idClaims, ...Reflect.get(WRONG_CLAIMS, fault ?? '')?.() }]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.')
    const { privateKey } = fault === 'signature' || fault === 'old-key' ? this.#oldKey : this.#key
    return `${signed}.${fault === 'unsigned' ? '' : sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`
  }
}

/** Starts a provider, which ends with the test. */
export async function startProvider(
  t: Pick<Test, 'teardown'>,
  { url, hasTls }: ProviderOptions,
): Promise<TestProvider> {
  const ca = hasTls ? makeCa() : undefined
  const own = ca?.issue(['localhost'])
  const server = own ? createHttpsServer({ cert: own.chain, key: own.key }) : createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const issuer = `${ca ? 'https://localhost' : 'http://127.0.0.1'}:${(server.address() as AddressInfo).port}`
  const provider = new TestProvider({ issuer, url, ...(ca && { ca: ca.root }) })
  server.on('request', provider.serve)
  return provider
}

/** Signs the provider's `account` in at the agent with this origin. @throws Error with the status and the message of a refusal */
export async function signIn(agent: string, provider: Pick<TestProvider, 'authorize'>): Promise<FinishJson> {
  const post = async (step: string, body: object) => {
    const answer = await fetch(`${agent}/api/v1/oidc/${step}`, { method: 'POST', body: JSON.stringify(body) })
    const json = await answer.json()
    if (!answer.ok) throw new Error(`${answer.status} ${json.error.message}`)
    return json
  }
  const { url, ticket }: StartJson = await post('start', {})
  return post('finish', { ticket, query: new URL(await provider.authorize(url)).search })
}

const KEYS: KeyPairKeyObjectResult[] = []

/** All providers use the same keys in turn, because generating one takes longer than most tests. */
function nthKey(index: number) {
  KEYS[index] ??= generateKeyPairSync('rsa', { modulusLength: 2048 })
  return { kid: randomUUID(), ...KEYS[index] }
}

/** Each new provider warns that it keeps its state in memory, which would fill the output of the tests. */
function withoutWarnings(...settings: ConstructorParameters<typeof Provider>): Provider {
  const { warn } = console
  Object.assign(console, { warn() {} })
  try {
    return new Provider(...settings)
  } finally {
    Object.assign(console, { warn })
  }
}

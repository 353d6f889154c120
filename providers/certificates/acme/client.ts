import { isIP } from 'node:net'
import { systemClock } from '../../../runtime/clock.ts'
import { httpRequest } from '../../../runtime/http-request.ts'
import {
  readAccount,
  readAuthorization,
  readChain,
  readDirectory,
  readOrder,
  readRenewalInfo,
} from './answers.ts'
import { AcmeError } from './errors.ts'
import { type AcmeCall, type AcmeCollaborators, AcmeExchange } from './exchange.ts'
import { SigningKey } from './keys.ts'
import type {
  AccountState,
  AcmeAccount,
  AcmeDirectory,
  Authorization,
  ExternalAccount,
  Order,
  OrderRequest,
  RenewalInfo,
} from './types.ts'

const DIRECTORY_AGE_MS_MAX = 3_600_000
const NONCE_ATTEMPTS_MAX = 6

/** Which CA to ask. */
export interface AcmeOptions {
  readonly directoryUrl: string
  /** PEM: the roots that the CA's own server must chain to, in place of the usual ones. */
  readonly roots?: string | null
}

/** What a new account says about its owner. */
interface Registration {
  readonly email: string | null
  readonly externalAccount?: ExternalAccount | null
}

/**
 * A client for one CA (RFC 8555, RFC 9773). A call sends its request once, after the directory and a nonce if it needs them, and again
 * only if the CA refuses the nonce. It never waits: polling and backoff are the caller's.
 *
 * Every call throws an AcmeError, or the reason of its signal. The outcome of an aborted change is unknown.
 */
export class AcmeClient {
  readonly #directoryUrl: string
  readonly #clock: AcmeCollaborators['clock']
  readonly #exchange: AcmeExchange
  #directory: { readonly value: AcmeDirectory; readonly at: number } | null = null
  #signer: { readonly pem: string; readonly key: SigningKey } | null = null

  constructor(
    { directoryUrl, roots = null }: AcmeOptions,
    { clock = systemClock, send = httpRequest }: Partial<AcmeCollaborators> = {},
  ) {
    this.#directoryUrl = directoryUrl
    this.#clock = clock
    this.#exchange = new AcmeExchange(roots, { clock, send })
  }

  /** What the CA offers, as of `ageMsMax` ago at most; by default an hour. */
  async directory(signal: AbortSignal, ageMsMax = DIRECTORY_AGE_MS_MAX): Promise<AcmeDirectory> {
    if (this.#directory === null || this.#clock.now() - this.#directory.at >= ageMsMax) {
      const call = { what: 'its directory', url: this.#directoryUrl, read: readDirectory, signal }
      this.#directory = { value: await this.#exchange.request('GET', call), at: this.#clock.now() }
    }
    return this.#directory.value
  }

  /** Agrees to the CA's terms and makes an account. For a key that has one, it answers that one, so it is safe to repeat. */
  async createAccount(
    key: string,
    { email, externalAccount }: Registration,
    signal: AbortSignal,
  ): Promise<AccountState> {
    const url = (await this.directory(signal)).newAccount
    const payload = {
      termsOfServiceAgreed: true,
      ...(email !== null && { contact: [`mailto:${email}`] }),
      ...(externalAccount && { externalAccountBinding: new SigningKey(key).bindTo(externalAccount, url) }),
    }
    return this.#post({ key }, payload, {
      what: 'an account',
      url,
      isChange: true,
      read: readAccount,
      signal,
    })
  }

  /** The account with this key; null if the CA knows none. */
  async findAccount(key: string, signal: AbortSignal): Promise<AccountState | null> {
    const call = {
      what: 'the account',
      url: (await this.directory(signal)).newAccount,
      read: readAccount,
      signal,
    }
    try {
      return await this.#post({ key }, { onlyReturnExisting: true }, call)
    } catch (error) {
      if (error instanceof AcmeError && error.type === 'accountDoesNotExist') return null
      throw error
    }
  }

  /** Opens an order. Let's Encrypt answers an open order for the same names if there is one; other CAs make a second. */
  async newOrder(
    account: AcmeAccount,
    { names, profile, replaces }: OrderRequest,
    signal: AbortSignal,
  ): Promise<Order> {
    const { newOrder: url, renewalInfo } = await this.directory(signal)
    const replacedId = replaces && renewalInfo !== null ? (await asn1()).certificateId(replaces) : null
    const payload = {
      identifiers: names.map((value) => ({ type: isIP(value) ? 'ip' : 'dns', value })),
      ...(profile && { profile }),
      ...(replacedId !== null && { replaces: replacedId }),
    }
    return this.#post(account, payload, { what: 'a new order', url, isChange: true, read: readOrder, signal })
  }

  order(account: AcmeAccount, url: string, signal: AbortSignal): Promise<Order> {
    return this.#post(account, null, {
      what: 'the order',
      url,
      read: (answer) => readOrder(answer, url),
      signal,
    })
  }

  authorization(account: AcmeAccount, url: string, signal: AbortSignal): Promise<Authorization> {
    return this.#post(account, null, { what: 'an authorization', url, read: readAuthorization, signal })
  }

  /** Tells the CA to look at the challenge with this URL. Its authorization shows the result. Some CAs refuse to be told twice. */
  validate(account: AcmeAccount, url: string, signal: AbortSignal): Promise<void> {
    return this.#post(account, {}, { what: 'a validation', url, isChange: true, read: () => {}, signal })
  }

  /** Asks for the certificate of a ready order, for this private key in PEM. After an unknown outcome, `order` tells what happened. */
  async finalize(
    account: AcmeAccount,
    { url, finalizeUrl, names }: Pick<Order, 'url' | 'finalizeUrl' | 'names'>,
    key: string,
    signal: AbortSignal,
  ): Promise<Order> {
    const csr = (await asn1()).signingRequest(names, new SigningKey(key)).toString('base64url')
    const call = { what: 'a certificate', url: finalizeUrl, isChange: true, signal }
    return this.#post(account, { csr }, { ...call, read: (answer) => readOrder(answer, url) })
  }

  /** Downloads a chain: certificates in PEM and nothing else. The caller checks their key, names and dates. */
  chain(account: AcmeAccount, url: string, signal: AbortSignal): Promise<string> {
    const accept = 'application/pem-certificate-chain'
    return this.#post(account, null, { what: 'the chain', url, accept, read: readChain, signal })
  }

  /** When to renew this chain in PEM; null if the CA gives no such advice, or the certificate does not name its issuer's key. */
  async renewalInfo(chain: string, signal: AbortSignal): Promise<RenewalInfo | null> {
    const { renewalInfo } = await this.directory(signal)
    if (renewalInfo === null) return null
    const id = (await asn1()).certificateId(chain)
    if (id === null) return null
    const url = `${renewalInfo.replace(/\/$/, '')}/${id}`
    return this.#exchange.request('GET', { what: 'renewal information', url, read: readRenewalInfo, signal })
  }

  async #post<Result>(
    account: { readonly key: string; readonly url?: string },
    payload: object | null,
    call: AcmeCall<Result>,
  ): Promise<Result> {
    // Reading a key takes longer than signing with it.
    if (this.#signer?.pem !== account.key)
      this.#signer = { pem: account.key, key: new SigningKey(account.key) }
    const { key } = this.#signer
    const signer = account.url === undefined ? { jwk: key.jwk } : { kid: account.url }
    for (let attempt = 1; ; attempt++) {
      const nonce = this.#exchange.takeNonce() ?? (await this.#newNonce(call.signal))
      const body = JSON.stringify(key.sign({ ...signer, nonce, url: call.url }, payload))
      try {
        return await this.#exchange.request('POST', call, body)
      } catch (error) {
        const isBadNonce =
          error instanceof AcmeError && error.code === 'ACME_REFUSED' && error.type === 'badNonce'
        if (!isBadNonce) throw error
        // A caller takes a refusal as the CA's word on its request, and this is none.
        if (attempt === NONCE_ATTEMPTS_MAX)
          throw new AcmeError('ACME_UNAVAILABLE', error.message, { problem: error.problem })
      }
    }
  }

  async #newNonce(signal: AbortSignal): Promise<string> {
    const read = (): string => {
      const nonce = this.#exchange.takeNonce()
      if (nonce === null) throw new AcmeError('ACME_BAD_ANSWER', 'it has no valid Replay-Nonce')
      return nonce
    }
    return this.#exchange.request('HEAD', {
      what: 'a nonce',
      url: (await this.directory(signal)).newNonce,
      read,
      signal,
    })
  }
}

/** An agent that orders nothing does not load the ASN.1 packages. */
function asn1(): Promise<typeof import('./asn1.ts')> {
  return import('./asn1.ts')
}

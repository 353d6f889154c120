import { type KeyObject, randomBytes } from 'node:crypto'
import type { Clock, Timers } from '../../../../../runtime/clock.ts'
import type { HttpRequest, HttpResponse } from '../../../../../runtime/http-request.ts'
import { parseJson } from '../../../../../runtime/json.ts'
import { Limits } from './limits.ts'
import type { Behaviour } from './options.ts'
import { Orders } from './orders.ts'
import { demand, Refusal, Violation } from './refusal.ts'
import { type Reply, Resources, type Step } from './resources.ts'
import {
  type Fields,
  isBound,
  publicKeyIn,
  readSigned,
  type Signed,
  thumbprintOf,
  verifySigned,
} from './signatures.ts'

const NONCE_LIFETIME_MS = 600_000

export interface FakeAccount {
  readonly url: string
  readonly key: KeyObject
  readonly thumbprint: string
  contact: unknown
  status: 'valid' | 'deactivated' | 'forgotten'
}

/** Checks who sends a request, and answers it. */
export class Server {
  readonly accounts: FakeAccount[] = []
  readonly violations: string[] = []
  readonly orders: Orders
  readonly resources: Resources
  /** When each was given out; null once it is used. */
  readonly nonces = new Map<string, number | null>()
  readonly #behaviour: Behaviour
  readonly #clock: Clock
  readonly #limits: Limits

  constructor(behaviour: Behaviour, clock: Clock & Timers) {
    this.#behaviour = behaviour
    this.#clock = clock
    this.#limits = new Limits(behaviour.limits, () => clock.wall())
    this.orders = new Orders(behaviour, clock, this.#limits)
    this.resources = new Resources(behaviour, this.orders)
  }

  serve(step: Step, url: string, request: HttpRequest): HttpResponse {
    try {
      return this.respond(step, this.#reply(step, url, request))
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
      if (error instanceof Violation) this.violations.push(`${step}: ${error.message}`)
      return this.respond(step, { status: error.status, body: error.problem, retryAfterS: error.retryAfterS })
    }
  }

  respond(step: Step, { status = 200, body, location, retryAfterS }: Reply): HttpResponse {
    const headers: HttpResponse['headers'] = { date: new Date(this.#clock.wall()).toUTCString() }
    if (location !== undefined) headers.location = location
    if (typeof retryAfterS === 'number') headers['retry-after'] = String(retryAfterS)
    if (step !== 'directory' && step !== 'renewalInfo') {
      const nonce = randomBytes(16).toString('base64url')
      this.nonces.set(nonce, this.#clock.wall())
      headers['replay-nonce'] = nonce
    }
    return { status, headers, text: typeof body === 'string' ? body : JSON.stringify(body) }
  }

  #reply(step: Step, url: string, { method = 'GET', headers, body = '' }: HttpRequest): Reply {
    if (step === 'newNonce') return { body: '' }
    const id = url.split('/').slice(4).join('/')
    if (step === 'directory' || step === 'renewalInfo') {
      demand(method === 'GET', 'it takes GET')
      return step === 'directory' ? this.resources.directory() : this.resources.renewalInfo(id)
    }
    demand(
      method === 'POST' && headers?.['content-type'] === 'application/jose+json',
      'it takes a POST of a JWS',
    )
    const signed = readSigned(parseJson(body))
    const fields = step === 'newAccount' ? 'alg,jwk,nonce,url' : 'alg,kid,nonce,url'
    demand(Object.keys(signed.header).sort().join() === fields, `the header must have ${fields}`)
    demand(signed.header.url === url, 'the header has another url')
    this.#useNonce(String(signed.header.nonce))
    if (step === 'newAccount') return this.#newAccount(signed)
    const account = this.accounts.find(
      (each) => each.url === signed.header.kid && each.status !== 'forgotten',
    )
    if (account === undefined) throw new Refusal(400, 'accountDoesNotExist', 'no account has this URL')
    verifySigned(signed, account.key)
    if (step !== 'account') return this.resources.reply(step, id, active(account).thumbprint, signed.payload)
    demand(url === account.url, 'it is the URL of another account', 'unauthorized')
    active(account).contact = contactIn(signed.payload) ?? account.contact
    return this.#shown(account, 200)
  }

  #useNonce(nonce: string): void {
    const givenAt = this.nonces.get(nonce)
    demand(givenAt !== null, 'the nonce was used before', 'badNonce')
    if (givenAt === undefined || this.#clock.wall() - givenAt > NONCE_LIFETIME_MS)
      throw new Refusal(400, 'badNonce', 'the nonce is unknown')
    this.nonces.set(nonce, null)
  }

  #newAccount(signed: Signed): Reply {
    const { payload } = signed
    const key = publicKeyIn(signed.header.jwk)
    verifySigned(signed, key)
    const thumbprint = thumbprintOf(key)
    const known = this.accounts.find((each) => each.thumbprint === thumbprint && each.status !== 'forgotten')
    if (known !== undefined) return this.#shown(active(known), 200)
    if (payload?.onlyReturnExisting === true)
      throw new Refusal(400, 'accountDoesNotExist', 'no account has this key')
    demand(payload?.termsOfServiceAgreed === true, 'the terms are not agreed to')
    const customers = this.#behaviour.externalAccounts
    if (customers !== null) {
      const binding = payload.externalAccountBinding
      if (binding === undefined)
        throw new Refusal(403, 'externalAccountRequired', 'an external account is required')
      if (!isBound(binding, signed, customers))
        throw new Refusal(403, 'unauthorized', 'the external account is unknown')
    }
    const contact = contactIn(payload)
    this.#limits.check([['accountsPerAddress', '']])
    this.#limits.spend([['accountsPerAddress', '']])
    const url = this.resources.url('account', this.accounts.length)
    const account: FakeAccount = { url, key, thumbprint, contact, status: 'valid' }
    this.accounts.push(account)
    return this.#shown(account, 201)
  }

  #shown({ url, status, contact, thumbprint }: FakeAccount, httpStatus: number): Reply {
    const orders = this.#behaviour.listsOrders ? this.resources.url('orders', thumbprint) : undefined
    return { status: httpStatus, location: url, body: { status, contact, orders } }
  }
}

function active(account: FakeAccount): FakeAccount {
  if (account.status === 'deactivated') throw new Refusal(403, 'unauthorized', 'the account is deactivated')
  return account
}

function contactIn(payload: Fields | null): unknown {
  const contact = payload?.contact
  const isAddress = (each: unknown) => /^mailto:[^@\s,?]+@[\w.-]+$/.test(String(each))
  if (contact === undefined || (Array.isArray(contact) && contact.every(isAddress))) return contact
  throw new Refusal(400, 'invalidContact', 'a contact is no address')
}

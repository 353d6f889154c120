import { randomBytes } from 'node:crypto'
import { isIP } from 'node:net'
import type { Clock, Timers } from '../../../../../runtime/clock.ts'
import { fieldsOf } from '../../../../../runtime/json.ts'
import { DAY_MS, makeCa } from '../../test-ca.ts'
import type { Bucket, Limits } from './limits.ts'
import type { Behaviour, Look, Terms } from './options.ts'
import { demand, Refusal, Violation } from './refusal.ts'
import { type Fields, readCsr, thumbprintOf } from './signatures.ts'

const NAME = /^(\*\.)?([a-z\d]([a-z\d-]{0,61}[a-z\d])?\.)+[a-z][a-z\d-]*$/

/** All fakes have one root, because making it takes as long as an order. */
let sharedIssuer: ReturnType<typeof makeCa> | undefined

export interface FakeAuthorization {
  readonly id: number
  /** The thumbprint of the account's key. */
  readonly owner: string
  /** With `*.` for a wildcard. */
  readonly name: string
  readonly token: string
  expiresAt: number
  result: 'pending' | 'valid' | 'invalid'
  /** The challenge that it was told to look at. */
  chosen: Look['type'] | null
}

export interface FakeOrder {
  readonly id: number
  readonly owner: string
  readonly names: readonly string[]
  readonly profile: string | null
  readonly replaces: Issued | null
  readonly authorizations: readonly FakeAuthorization[]
  expiresAt: number
  isFinalized: boolean
  issued: Issued | null
}

/** A certificate that the fake has made. */
export interface Issued extends Terms {
  /** As in RFC 9773. */
  readonly id: string
  readonly chain: string
  readonly at: number
  readonly order: FakeOrder
}

/** The orders, authorizations and certificates of the fake, and the limits on them. Each list has the item with id N at index N. */
export class Orders {
  readonly all: FakeOrder[] = []
  readonly authorizations: FakeAuthorization[] = []
  readonly issued: Issued[] = []
  readonly #keyId = randomBytes(20)
  readonly #behaviour: Behaviour
  readonly #clock: Clock & Timers
  readonly #limits: Limits

  constructor(behaviour: Behaviour, clock: Clock & Timers, limits: Limits) {
    this.#behaviour = behaviour
    this.#clock = clock
    this.#limits = limits
  }

  get issuer(): ReturnType<typeof makeCa> {
    sharedIssuer ??= makeCa('Fake', { notAfter: Date.UTC(2200, 0) })
    return sharedIssuer
  }

  statusOf(order: FakeOrder): 'pending' | 'ready' | 'processing' | 'valid' | 'invalid' {
    if (order.isFinalized) return order.issued === null ? 'processing' : 'valid'
    const proofs = order.authorizations.map((each) => this.proofOf(each))
    if (this.#clock.wall() >= order.expiresAt || proofs.includes('invalid') || proofs.includes('expired'))
      return 'invalid'
    return proofs.includes('pending') ? 'pending' : 'ready'
  }

  proofOf({ result, expiresAt }: FakeAuthorization): FakeAuthorization['result'] | 'expired' {
    return result !== 'invalid' && this.#clock.wall() >= expiresAt ? 'expired' : result
  }

  open(owner: string, payload: Fields): FakeOrder {
    const { profilesMs, reusesOrders, orderLifetimeMs } = this.#behaviour
    const names = this.#namesIn(payload.identifiers)
    const profile = payload.profile === undefined ? null : String(payload.profile)
    if (profile !== null && !Object.hasOwn(profilesMs, profile))
      throw new Refusal(400, 'invalidProfile', `no profile ${profile}`)
    const replaces = payload.replaces === undefined ? null : this.#replaced(owner, names, payload.replaces)
    const isSame = (order: FakeOrder) =>
      order.owner === owner && `${order.names}` === `${names}` && order.profile === profile
    const open = this.all.find(
      (order) => isSame(order) && ['pending', 'ready'].includes(this.statusOf(order)),
    )
    if (reusesOrders && open !== undefined) return open
    if (!this.#isExempt(replaces)) {
      const perAccount: readonly Bucket[] = this.#isRenewal(names) ? [] : [['ordersPerAccount', owner]]
      const failures = names.map((name): Bucket => ['failuresPerName', `${name} ${owner}`])
      this.#limits.check([...perAccount, ...failures, ...this.#certificateBuckets(names)])
      this.#limits.spend(perAccount)
    }
    const authorizations = names.map((name) => this.#authorization(owner, name))
    const expiresAt = Math.min(
      this.#clock.wall() + orderLifetimeMs,
      ...authorizations.map((each) => each.expiresAt),
    )
    const order = {
      id: this.all.length,
      owner,
      names,
      profile,
      replaces,
      authorizations,
      expiresAt,
      isFinalized: false,
      issued: null,
    }
    this.all.push(order)
    return order
  }

  validate(authorization: FakeAuthorization, type: Look['type']): void {
    const { owner, name, token } = authorization
    if (this.proofOf(authorization) === 'expired')
      throw new Refusal(404, 'malformed', 'the authorization has expired')
    if (authorization.chosen !== null) {
      if (this.#behaviour.showsProcessing) throw new Refusal(400, 'malformed', 'the challenge is not pending')
      return
    }
    authorization.chosen = type
    const look = () =>
      this.#behaviour.sees({
        type,
        name: name.replace('*.', ''),
        token,
        keyAuthorization: `${token}.${owner}`,
      })
    const first = look()
    this.#after(this.#behaviour.validationMs, async () => {
      const isSeen = (await Promise.all([first, look()])).every(Boolean)
      authorization.result = isSeen ? 'valid' : 'invalid'
      if (isSeen) authorization.expiresAt = this.#clock.wall() + 30 * DAY_MS
      else this.#limits.spend([['failuresPerName', `${name} ${owner}`]])
    })
  }

  finalize(order: FakeOrder, csr: unknown): void {
    const { key, names } = readCsr(csr)
    demand(`${names.toSorted()}` === `${order.names}`, 'the request has other names than the order', 'badCSR')
    const thumbprint = thumbprintOf(key)
    demand(
      !this.all.some(({ owner }) => owner === thumbprint),
      'the request has the key of an account',
      'badCSR',
    )
    const status = this.statusOf(order)
    if (status !== 'ready') throw new Refusal(403, 'orderNotReady', `the order is ${status}`)
    order.isFinalized = true
    if (!this.#isExempt(order.replaces)) this.#limits.spend(this.#certificateBuckets(order.names))
    this.#after(this.#behaviour.issuanceMs, () => {
      const { issues, profilesMs, lifetimeMs } = this.#behaviour
      const at = this.#clock.wall()
      const notBefore = at - (at % 1000)
      const terms = issues({
        names,
        key,
        notBefore,
        notAfter: notBefore + (profilesMs[order.profile ?? ''] ?? lifetimeMs),
      })
      // DER puts a zero before a high first bit, and a client must keep it in the id.
      const serial = Buffer.of(0, 0x80, ...randomBytes(15))
      const { chain } = this.issuer.issue(terms.names, { ...terms, serial, issuerKeyId: this.#keyId })
      const id = `${this.#keyId.toString('base64url')}.${serial.toString('base64url')}`
      order.issued = { ...terms, id, chain, at, order }
      this.issued.push(order.issued)
    })
  }

  #namesIn(identifiers: unknown): readonly string[] {
    demand(
      Array.isArray(identifiers) && identifiers.length > 0 && identifiers.length <= 100,
      'an order has 1 to 100 identifiers',
    )
    const names = identifiers.map(fieldsOf).map(({ type, value }) => {
      demand(
        typeof value === 'string' && type === (isIP(value) ? 'ip' : 'dns'),
        'an identifier has the wrong type',
      )
      const problem =
        type === 'ip' || NAME.test(value) ? this.#behaviour.rejects(value) : 'rejectedIdentifier'
      if (problem !== null) throw new Refusal(400, problem, `cannot issue for "${value}"`)
      return value
    })
    demand(new Set(names).size === names.length, 'an identifier is there twice')
    demand(
      !names.some((name) => name[0] !== '*' && names.includes(name.replace(/^[^.]+/, '*'))),
      'a wildcard makes a name redundant',
    )
    return names.sort()
  }

  #replaced(owner: string, names: readonly string[], id: unknown): Issued {
    if (this.#behaviour.window === null) throw new Violation(400, 'malformed', 'this CA knows no replaces')
    const old = this.issued.find((each) => each.id === id)
    if (old === undefined) throw new Refusal(404, 'malformed', 'the certificate to replace is unknown')
    if (old.order.owner !== owner)
      throw new Refusal(403, 'unauthorized', 'another account ordered that certificate')
    if (!old.names.some((name) => names.includes(name)))
      throw new Refusal(400, 'malformed', 'that certificate has other names')
    if (this.all.some((order) => order.replaces === old && this.statusOf(order) !== 'invalid'))
      throw new Refusal(409, 'alreadyReplaced', 'that certificate has a replacement order')
    return old
  }

  /** Only a renewal in its window is free of the limits. */
  #isExempt(replaces: Issued | null): boolean {
    const window = replaces && this.#behaviour.window?.(replaces)
    return window ? this.#clock.wall() >= window.start && this.#clock.wall() <= window.end : false
  }

  #isRenewal(names: readonly string[]): boolean {
    return this.issued.some(({ order }) => `${order.names}` === `${names}`)
  }

  #certificateBuckets(names: readonly string[]): readonly Bucket[] {
    const domains = new Set(
      this.#isRenewal(names) ? [] : names.map((name) => name.split('.').slice(-2).join('.')),
    )
    return [
      ['certificatesPerSetOfNames', `${names}`],
      ...[...domains].map((domain): Bucket => ['certificatesPerDomain', domain]),
    ]
  }

  #authorization(owner: string, name: string): FakeAuthorization {
    const { reusesAuthorizations, orderLifetimeMs } = this.#behaviour
    const valid = this.authorizations.findLast(
      (each) => each.owner === owner && each.name === name && this.proofOf(each) === 'valid',
    )
    if (reusesAuthorizations && valid !== undefined) return valid
    const token = randomBytes(32).toString('base64url')
    const expiresAt = this.#clock.wall() + orderLifetimeMs
    const made: FakeAuthorization = {
      id: this.authorizations.length,
      owner,
      name,
      token,
      expiresAt,
      result: 'pending',
      chosen: null,
    }
    this.authorizations.push(made)
    return made
  }

  #after(delayMs: number, run: () => void): void {
    if (delayMs === 0) run()
    else this.#clock.after(delayMs, run)
  }
}

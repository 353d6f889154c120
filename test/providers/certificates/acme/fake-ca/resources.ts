import { isIP } from 'node:net'
import type { Behaviour, Look } from './options.ts'
import type { FakeAuthorization, FakeOrder, Orders } from './orders.ts'
import { demand, Refusal } from './refusal.ts'
import type { Fields } from './signatures.ts'

/** The kinds of requests. Each is the first part of its path. */
export const STEPS = [
  'directory',
  'newNonce',
  'newAccount',
  'account',
  'orders',
  'newOrder',
  'order',
  'authorization',
  'challenge',
  'finalize',
  'certificate',
  'renewalInfo',
] as const
export type Step = (typeof STEPS)[number]

export interface Reply {
  /** Default 200. */
  readonly status?: number
  readonly body: object | string
  readonly location?: string
  readonly retryAfterS?: number | null | undefined
}

/** What the fake shows at each URL. */
export class Resources {
  origin = 'https://ca.test'
  readonly #behaviour: Behaviour
  readonly #orders: Orders

  constructor(behaviour: Behaviour, orders: Orders) {
    this.#behaviour = behaviour
    this.#orders = orders
  }

  url(step: Step, ...path: readonly (string | number)[]): string {
    return [this.origin, step, ...path].join('/')
  }

  directory(): Reply {
    const { window, externalAccounts, profilesMs } = this.#behaviour
    const steps: readonly Step[] = [
      'newNonce',
      'newAccount',
      'newOrder',
      ...(window ? (['renewalInfo'] as const) : []),
    ]
    const meta = {
      termsOfService: `${this.origin}/terms`,
      externalAccountRequired: externalAccounts !== null,
      profiles: Object.fromEntries(Object.keys(profilesMs).map((name) => [name, name])),
    }
    return { body: { ...Object.fromEntries(steps.map((step) => [step, this.url(step)])), meta } }
  }

  renewalInfo(id: string): Reply {
    const issued = this.#orders.issued.find((each) => each.id === id)
    const window = issued && this.#behaviour.window?.(issued)
    if (!window) throw new Refusal(404, 'malformed', 'the certificate is unknown')
    const suggestedWindow = { start: new Date(window.start), end: new Date(window.end) }
    return { body: { suggestedWindow }, retryAfterS: this.#behaviour.renewalInfoAfterS }
  }

  /** Answers a request that the account `owner` has signed. `path` follows the step. */
  reply(step: Step, path: string, owner: string, payload: Fields | null): Reply {
    const changes = step === 'newOrder' || step === 'finalize'
    demand(
      step === 'challenge' || changes === (payload !== null),
      changes ? 'it needs a payload' : 'it takes no payload',
    )
    if (step === 'newOrder') return { ...this.#order(this.#orders.open(owner, payload ?? {})), status: 201 }
    if (step === 'orders') {
      const own = this.#orders.all.filter(
        (each) => each.owner === owner && this.#orders.statusOf(each) !== 'invalid',
      )
      return { body: { orders: own.map(({ id }) => this.url('order', id)) } }
    }
    const [id, wanted] = path.split('/')
    if (step === 'authorization')
      return this.#authorization(owned(this.#orders.authorizations[Number(id)], owner))
    if (step === 'challenge') {
      const authorization = owned(this.#orders.authorizations[Number(id)], owner)
      const type = typesFor(authorization).find((each) => each === wanted)
      demand(type !== undefined && Object.keys(payload ?? {}).length === 0, 'no such challenge, or a payload')
      if (payload !== null) this.#orders.validate(authorization, type)
      return { body: this.#challenge(authorization, type) }
    }
    const order = owned(this.#orders.all[Number(id)], owner)
    if (step === 'finalize') this.#orders.finalize(order, payload?.csr)
    if (step !== 'certificate') return this.#order(order)
    demand(order.issued !== null, 'the order has no certificate')
    return { body: order.issued.chain }
  }

  #order(order: FakeOrder): Reply {
    const status = this.#orders.statusOf(order)
    const body = {
      status,
      expires: new Date(order.expiresAt),
      identifiers: order.names.map(identifier),
      authorizations: order.authorizations.map(({ id }) => this.url('authorization', id)),
      finalize: this.url('finalize', order.id),
      certificate: status === 'valid' ? this.url('certificate', order.id) : undefined,
    }
    return {
      body,
      location: this.url('order', order.id),
      retryAfterS: status === 'processing' ? this.#behaviour.pollAfterS : null,
    }
  }

  #authorization(authorization: FakeAuthorization): Reply {
    const { name, chosen, expiresAt } = authorization
    const status = this.#orders.proofOf(authorization)
    const types = status === 'pending' || chosen === null ? typesFor(authorization) : [chosen]
    const body = {
      status,
      expires: new Date(expiresAt),
      identifier: identifier(name.replace('*.', '')),
      wildcard: name.startsWith('*.') || undefined,
      challenges: [
        ...(status === 'pending' ? [{ type: 'dns-persist-01', status, url: `${this.origin}/unknown` }] : []),
        ...types.map((type) => this.#challenge(authorization, type)),
      ],
    }
    return { body, retryAfterS: status === 'pending' && chosen !== null ? this.#behaviour.pollAfterS : null }
  }

  #challenge({ id, name, token, chosen, result }: FakeAuthorization, type: Look['type']): object {
    const shown = result === 'pending' && this.#behaviour.showsProcessing ? 'processing' : result
    const status = chosen === type ? shown : 'pending'
    const error =
      status === 'invalid'
        ? new Refusal(403, 'unauthorized', `no answer to ${type} for ${name}`).problem
        : undefined
    return { type, url: this.url('challenge', id, type), status, token, error }
  }
}

function owned<Item extends { readonly owner: string }>(item: Item | undefined, owner: string): Item {
  if (item === undefined) throw new Refusal(404, 'malformed', 'there is no such thing')
  if (item.owner !== owner) throw new Refusal(403, 'unauthorized', 'it belongs to another account')
  return item
}

function typesFor({ name }: FakeAuthorization): readonly Look['type'][] {
  if (isIP(name)) return ['http-01']
  return name.startsWith('*.') ? ['dns-01'] : ['http-01', 'dns-01']
}

function identifier(value: string): object {
  return { type: isIP(value) ? 'ip' : 'dns', value }
}

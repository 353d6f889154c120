import type { AcmeClient } from '../../../../providers/certificates/acme/client.ts'
import { AcmeError } from '../../../../providers/certificates/acme/errors.ts'
import { keyAuthorization, newKey } from '../../../../providers/certificates/acme/keys.ts'
import type {
  AcmeAccount,
  AcmeChallenge,
  Order,
  OrderRequest,
} from '../../../../providers/certificates/acme/types.ts'
import { until } from '../../../until.ts'

export const { signal } = new AbortController()

/** Puts the answer to a challenge where the CA looks. */
export type Publish = (challenge: AcmeChallenge, name: string, keyAuthorization: string) => void

/** The owner of an account, who takes orders through their steps. */
export class Customer {
  readonly client: AcmeClient
  readonly account: AcmeAccount
  readonly #publish: Publish

  constructor(client: AcmeClient, account: AcmeAccount, publish: Publish) {
    this.client = client
    this.account = account
    this.#publish = publish
  }

  static async register(
    client: AcmeClient,
    publish: Publish = () => {},
    accountKey?: string,
  ): Promise<Customer> {
    const key = accountKey ?? (await newKey())
    const { url } = await client.createAccount(key, { email: 'admin@example.com' }, signal)
    return new Customer(client, { url, key }, publish)
  }

  open(...names: readonly string[]): Promise<Order> {
    return this.client.newOrder(this.account, { names }, signal)
  }

  /** Answers each open challenge, by HTTP where it can, and resolves when the order is ready or invalid. */
  async prove(order: Order): Promise<Order> {
    for (const url of order.authorizationUrls) {
      const { status, name, challenges } = await this.client.authorization(this.account, url, signal)
      const challenge = challenges.find(({ type }) => type === 'http-01') ?? challenges[0]
      if (status !== 'pending' || challenge === undefined) continue
      this.#publish(challenge, name, keyAuthorization(challenge.token, this.account.key))
      await this.client.validate(this.account, challenge.url, signal)
    }
    return this.#after('pending', order)
  }

  /** Resolves with the chain. */
  async finish(order: Order, key?: string): Promise<string> {
    await this.client.finalize(this.account, order, key ?? (await newKey()), signal)
    const { certificateUrl } = await this.#after('processing', order)
    return this.client.chain(this.account, certificateUrl ?? '', signal)
  }

  async obtain(request: OrderRequest, key?: string): Promise<string> {
    return this.finish(await this.prove(await this.client.newOrder(this.account, request, signal)), key)
  }

  #after(status: Order['status'], { url }: Order): Promise<Order> {
    return until(async () => {
      const order = await this.client.order(this.account, url, signal)
      return order.status !== status && order
    })
  }
}

/** The AcmeError with which a call fails. */
export async function failureOf(call: Promise<unknown>): Promise<AcmeError> {
  const outcome = await call.catch((error: unknown) => error)
  if (outcome instanceof AcmeError) return outcome
  throw new Error('the call did not fail with an AcmeError', { cause: outcome })
}

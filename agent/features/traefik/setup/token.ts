import { hash, randomUUID } from 'node:crypto'
import { ACL_NOT_FOUND } from '../../../../runtime/consul-texts.ts'
import { aclPath, call } from '../../../cli/access/calls.ts'
import type { ApiClient } from '../../../cli/api-client.ts'
import { record, records } from '../../../cli/client-command.ts'

const POLICY = 'builtin/traefik'

/** The token of the managed Traefik of one node. It exists also while access control is off, so turning that on costs nothing. */
export class TraefikToken {
  /** It follows from the name of the node, so a host that is set up again replaces its token and leaves none behind. */
  readonly accessor: string
  readonly #node: string
  readonly #api: ApiClient

  constructor(node: string, api: ApiClient) {
    this.#node = node
    this.#api = api
    this.accessor = hash('sha256', `traefik ${node}`).replace(
      /^(.{8})(.{4})(.{4})(.{4})(.{12}).*/,
      '$1-$2-$3-$4-$5',
    )
  }

  /** Whether the cluster has the token with this secret. After a restore it may have that of a former host. @throws CliError */
  async has(secret: string): Promise<boolean> {
    const token = await this.#read()
    const mayPoll = records(token?.Policies).some(({ Name }) => Name === POLICY)
    return mayPoll && String(token?.Description).includes(fingerprint(secret))
  }

  /** Makes the token anew and answers its secret. A deleted secret never comes back, because it may have leaked. @throws CliError */
  async renew(): Promise<string> {
    if ((await this.#read()) !== null)
      await this.#api.expect(aclPath('token', this.accessor), { method: 'DELETE' })
    const secret = randomUUID()
    await call(this.#api, aclPath('token'), {
      AccessorID: this.accessor,
      SecretID: secret,
      // While access control is off, no route tells whether a secret is valid.
      Description: `Traefik on ${this.#node} (${fingerprint(secret)})`,
      Policies: [{ Name: POLICY }],
    })
    return secret
  }

  async #read(): Promise<Readonly<Record<string, unknown>> | null> {
    const response = await this.#api.send(aclPath('token', this.accessor))
    if (response.status === 200) return record(this.#api.parse(response.body))
    if (response.body.includes(ACL_NOT_FOUND)) return null
    throw this.#api.refusal(response)
  }
}

function fingerprint(secret: string): string {
  return `setup ${hash('sha256', `fingerprint ${secret}`).slice(0, 8)}`
}

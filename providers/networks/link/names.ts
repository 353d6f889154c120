/* The link's container has no libraries, so this reads and writes the few parts of DNS messages that it needs. */

import type { LinkTable, LocalMember } from '../table.ts'

export const RCODES = { ok: 0, serverFailure: 2, noSuchName: 3, refused: 5 } as const
const TYPES = { a: 1, ptr: 12 } as const
const HEADER_BYTES = 12
const TTL_SECONDS = 1
const UDP_BYTES_MAX = 512

/** A DNS query with one question. */
export interface Query {
  /** In lower case, without the last dot. */
  readonly name: string
  readonly type: number
  /** The header and the question. */
  readonly head: Buffer
}

/** Returns null for any message but a standard query with one question. */
export function readQuery(message: Buffer): Query | null {
  if (message.length < HEADER_BYTES || message.readUInt8(2) >> 3 !== 0 || message.readUInt16BE(4) !== 1)
    return null
  const labels: string[] = []
  let at = HEADER_BYTES
  for (let length = message[at]; length !== 0; length = message[at]) {
    if (length === undefined || length > 63 || at > HEADER_BYTES + 255) return null
    labels.push(message.toString('latin1', at + 1, at + 1 + length))
    at += 1 + length
  }
  if (at + 5 > message.length) return null
  return {
    name: labels.join('.').toLowerCase(),
    type: message.readUInt16BE(at + 1),
    head: message.subarray(0, at + 5),
  }
}

/** Builds a response with as many of the records as fit into a datagram. */
export function responseTo({ head, type }: Query, rcode: number, values: readonly Buffer[] = []): Buffer {
  // Each record points to the name of the question, and has the class IN.
  const records = values
    .map((value) =>
      Buffer.from([0xc0, HEADER_BYTES, 0, type, 0, 1, 0, 0, 0, TTL_SECONDS, 0, value.length, ...value]),
    )
    .filter(({ length }, at) => head.length + (at + 1) * length <= UDP_BYTES_MAX)
  const response = Buffer.concat([head, ...records])
  response.set([0x80 | (head.readUInt8(2) & 1), 0x80 | rcode, 0, 1, 0, records.length, 0, 0, 0, 0], 2)
  return response
}

/** The names of one table, as each container of this host may see them. */
export class Names {
  readonly #members: ReadonlyMap<string, LocalMember>
  /** What holds for a container that the agent has not reported. */
  readonly #unknown: Pick<LocalMember, 'networks' | 'resolvesOutside'>
  /** The keys of both maps are the network and the name, with a space between them. */
  readonly #addresses = new Map<string, readonly string[]>()
  readonly #pointers = new Map<string, string>()
  #turn = 0

  constructor(table: LinkTable) {
    this.#members = new Map(table.members.map((member) => [member.address, member]))
    this.#unknown = { networks: [table.network], resolvesOutside: !table.isInternal }
    for (const [network, name, addresses] of table.names) {
      const qualified = `${name}.${network.toLowerCase()}`
      this.#addresses.set(`${network} ${name}`, addresses).set(`${network} ${qualified}`, addresses)
      const [only, other] = addresses
      if (only !== undefined && other === undefined && /^([\w-]{1,63}(\.|$)){2,3}$/.test(qualified))
        this.#pointers.getOrInsert(
          `${network} ${only.split('.').reverse().join('.')}.in-addr.arpa`,
          qualified,
        )
    }
  }

  knows(client: string): boolean {
    return this.#members.has(client)
  }

  resolvesOutside(client: string): boolean {
    return (this.#members.get(client) ?? this.#unknown).resolvesOutside
  }

  /** Returns the response for a name in the networks of the client; null for any other name. */
  answer(query: Query, client: string): Buffer | null {
    const member = this.#members.get(client)
    const name = member?.links?.find(([, alias]) => alias === query.name)?.[0] ?? query.name
    const keys = (member ?? this.#unknown).networks.map((each) => `${each} ${name}`)
    const [pointer] = keys.flatMap((key) => this.#pointers.get(key) ?? [])
    if (pointer !== undefined && query.type === TYPES.ptr) {
      const labels = pointer.split('.').flatMap((label) => [label.length, ...Buffer.from(label)])
      return responseTo(query, RCODES.ok, [Buffer.from([...labels, 0])])
    }
    if (!keys.some((key) => this.#addresses.has(key))) return null
    const addresses = keys.map((key) => this.#addresses.get(key)).find((each) => each?.length)
    if (addresses === undefined) return responseTo(query, RCODES.noSuchName)
    if (query.type !== TYPES.a) return responseTo(query, RCODES.ok)
    const values = addresses.map((address) => Buffer.from(address.split('.').map(Number)))
    const first = this.#turn++ % values.length
    return responseTo(query, RCODES.ok, [...values.slice(first), ...values.slice(0, first)])
  }
}

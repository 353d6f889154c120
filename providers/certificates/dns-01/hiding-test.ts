import { randomBytes } from 'node:crypto'
import type { HostPort } from '../../../discovery/host-port.ts'
import { challengeNameOf } from '../../public-dns/plan/challenge-names.ts'
import type { NameServer } from '../../public-dns/writer.ts'
import { awaitValues } from './propagation.ts'
import type { DnsQueries } from './queries.ts'
import { addValues, removeValues, type WithheldRecord, type WritingCollaborators } from './writing.ts'

type Collaborators = WritingCollaborators & { readonly queries: DnsQueries }

/** A CNAME is in the answer for each of them. */
const TYPES = ['A', 'AAAA', 'MX', 'TXT'] as const
const REMEMBERED_MS = 10 * 60_000

/**
 * Finds out whether a service lets a TXT record hide a wildcard. Cloudflare's standard name servers do not, but its advanced ones do,
 * and a plugin does not tell which service is behind it. So a record is written below a random name, which nobody would miss.
 */
export class HidingTest {
  readonly #with: Collaborators
  #known = new Map<string, { readonly hides: boolean; readonly until: number }>()

  constructor(collaborators: Collaborators) {
    this.#with = collaborators
  }

  /** True unless the servers are seen to go on answering. @throws ChallengeError */
  async hides(
    withheld: WithheldRecord,
    servers: readonly NameServer[],
    token: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { provider, hidden } = withheld
    const parent = hidden[0]?.replace(/^[^.]+\./, '') ?? ''
    const key = [provider, parent, hidden.length, ...servers.map(({ name }) => name).sort()].join(' ')
    const now = this.#with.waiting.now()
    this.#known = new Map([...this.#known].filter(([, { until }]) => until > now))
    const known = this.#known.get(key)
    if (known !== undefined) return known.hides
    const [top, control] = [randomName(parent), randomName(parent)]
    const names = hidden.map((_, depth) => 'a.'.repeat(depth) + top)
    const name = challengeNameOf(names.at(-1) ?? top)
    const values = [randomBytes(32).toString('base64url')]
    try {
      await addValues({ name, values, token, despiteWildcardAt: provider }, this.#with, signal)
      await awaitValues({ name, values, servers }, this.#with, signal)
      const asked = names.flatMap((each) => [each, `b.${each}`])
      const verdicts = await Promise.all(
        servers
          .flatMap(({ addresses }) => addresses)
          .map((address) => this.#answersAlike(address, control, asked, signal).catch(() => null)),
      )
      signal.throwIfAborted()
      if (verdicts.every((verdict) => verdict === null)) return true
      const hides = verdicts.includes(false)
      this.#known.set(key, { hides, until: now + REMEMBERED_MS })
      return hides
    } finally {
      // The writer removes a forgotten value by itself.
      if (!signal.aborted) await removeValues(values, token, this.#with, signal).catch(() => {})
    }
  }

  /** Whether the server answers each of `names` with the types that the wildcard gives to `control`. */
  async #answersAlike(
    server: HostPort,
    control: string,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const has = async (name: string, type: (typeof TYPES)[number]): Promise<boolean> => {
      const { isAuthoritative, records } = await this.#with.queries.ask(server, name, type, signal)
      if (!isAuthoritative) throw new Error('it is no authority')
      return records.some((record) => record.name === name)
    }
    let hasWildcard = false
    for (const type of TYPES) {
      if (!(await has(control, type))) continue
      hasWildcard = true
      for (const name of names) if (!(await has(name, type))) return false
    }
    return hasWildcard
  }
}

function randomName(parent: string): string {
  return `test-${randomBytes(6).toString('hex')}.${parent}`
}

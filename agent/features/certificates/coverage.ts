import { isDeepStrictEqual } from 'node:util'
import { coveringNames } from '../../../providers/certificates/certificate.ts'
import { isWithin, whyUnorderable } from '../../../providers/certificates/ordering/names.ts'
import type { CertificateStore } from '../../../providers/certificates/store.ts'
import type { CertificateState } from '../../../providers/traefik/instance/domain-routers.ts'
import type { Host } from '../../contract/host.ts'
import type { CertificatesOptions } from './settings.ts'

/** Beyond this many answers, those for names that are gone are dropped by a new revision. */
const ANSWERS_MAX = 20_000
/** Why a domain gets no certificate in a cluster that orders none. */
export const NOT_SET_UP =
  'no HTTPS until you run `sudo constellation settings set certificates.email ADDRESS`'

/** Tells for the domains of projects whether they have or get a certificate. */
export class Coverage {
  readonly #host: Host<CertificatesOptions>
  readonly #store: Pick<CertificateStore, 'version' | 'certificates'>
  readonly #answers = new Map<string, CertificateState>()
  #held: ReadonlySet<string> = new Set()
  #inputs = ''
  #revision = 0

  constructor(host: Host<CertificatesOptions>, store: Pick<CertificateStore, 'version' | 'certificates'>) {
    this.#host = host
    this.#store = store
  }

  /** An expired certificate counts as held, so that a site does not fall back to plain HTTP. */
  of(name: string): CertificateState {
    this.#refresh()
    return this.#answers.getOrInsertComputed(name, () => this.#stateOf(name))
  }

  /** Grows only when an answer of `of` has changed, because all routes are then rendered again. */
  revision(): number {
    this.#refresh()
    return this.#revision
  }

  /** Returns the reason and the remedy for each of these names that gets no certificate. */
  async lacks(names: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, string>> {
    this.#refresh()
    const missing = names.filter((name) => !this.#stateOf(name).isHeld)
    const { email, directory, names: listed } = this.#host.options()
    if (email === null || missing.length === 0) return new Map(missing.map((name) => [name, NOT_SET_UP]))
    const { domains } = await (await import('./ordering/wishes.ts')).wishesOf(this.#host, signal)
    return new Map(
      missing.flatMap((name) => {
        const reason = whyUnorderable(name, directory)
        const start = `"${name}" gets no certificate, since`
        if (reason !== null)
          return [[name, `${start} ${reason}; \`constellation certificates import\` adds your own`]]
        if (
          domains.length === 0 ||
          isWithin(name, domains) ||
          coveringNames(name).some((each) => listed.includes(each))
        )
          return []
        return [
          [
            name,
            `${start} it is outside the cluster's domains; run \`sudo constellation certificates order ${name}\``,
          ],
        ]
      }),
    )
  }

  #stateOf(name: string): CertificateState {
    const { email, directory } = this.#host.options()
    return {
      isHeld: coveringNames(name).some((each) => this.#held.has(each)),
      isOrdered: email !== null && whyUnorderable(name, directory) === null,
    }
  }

  #refresh(): void {
    const { email, directory } = this.#host.options()
    const inputs = `${this.#store.version} ${email} ${directory} ${this.#answers.size > ANSWERS_MAX}`
    if (inputs === this.#inputs) return
    this.#inputs = inputs
    this.#held = new Set(this.#store.certificates.values().flatMap(({ names }) => names))
    const isSame = this.#answers
      .entries()
      .every(([name, state]) => isDeepStrictEqual(state, this.#stateOf(name)))
    if (isSame && this.#answers.size <= ANSWERS_MAX) return
    this.#answers.clear()
    this.#revision++
  }
}

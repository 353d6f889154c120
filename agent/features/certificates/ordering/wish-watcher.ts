import { isDeepStrictEqual } from 'node:util'
import { heldLease } from '../../../../consensus/client.ts'
import { ORDERING_LEASE } from '../../../../providers/certificates/ordering/orderer.ts'
import type { CertificateWishes } from '../../../../providers/certificates/ordering/plan.ts'
import type { OrderSettings } from '../../../../providers/certificates/ordering/settings.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { Loop } from '../../../../runtime/loop.ts'
import type { Host } from '../../../contract/host.ts'
import type { CertificatesOptions } from '../settings.ts'
import { fitnessMeta, orderingPolicy, TURNED_OFF_META } from './eligibility.ts'
import { readOrderSettings } from './own-settings.ts'
import { wishesOf } from './wishes.ts'

const HOLDER_POLL_MS = 1000
const POLL_MS = 5000

/**
 * Polls the inputs of ordering that have no change events: the files named in this node's settings and, on the lease holder, the
 * wanted names. It is idle until `certificates.email` is set, and then makes this node a candidate for the lease.
 */
export class WishWatcher {
  readonly #host: Host<CertificatesOptions>
  readonly #store: CertificateStore
  readonly #onChange: () => void
  readonly #loop: Loop
  /** The settings with their files, and the options from which they were read. */
  #own: { readonly options: CertificatesOptions; readonly settings: OrderSettings | null } | null = null
  /** The wishes that the orderer received last. */
  #given: CertificateWishes | null = null
  #isCandidate = false

  constructor(host: Host<CertificatesOptions>, store: CertificateStore, onChange: () => void) {
    this.#host = host
    this.#store = store
    this.#onChange = onChange
    this.#loop = new Loop(
      { retryMs: POLL_MS },
      {
        step: (signal) => this.#poll(signal),
        watch: (wake) => [host.leases.onChange(() => this.#isCandidate && wake())],
        failed: (err) => host.log.warn({ err }, 'cannot tell which certificates are wanted'),
      },
    )
    host.onConfig(this.#loop.wake)
  }

  async start(): Promise<void> {
    this.#loop.start()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** Returns the settings as they were last read, or null while ordering is off. */
  settings(): OrderSettings | null {
    return this.#host.options().email === null ? null : (this.#own?.settings ?? null)
  }

  /** Why this node orders nothing although it holds the lease; else null. */
  get gap(): string | null {
    return this.#isOrdering() ? (this.#given?.gap ?? null) : null
  }

  /** Returns the current wishes to the orderer, and remembers them so that `onChange` is called when they change. */
  async wishes(signal: AbortSignal): Promise<CertificateWishes> {
    this.#given = await this.#wishes(signal)
    return this.#given
  }

  async #poll(signal: AbortSignal): Promise<number> {
    const { node, options } = this.#host
    const before = this.#own
    const read = options()
    const settings = await readOrderSettings(read, { node, store: this.#store })
    this.#own = { options: read, settings }
    if (!isDeepStrictEqual(before, this.#own)) this.#onChange()
    if (settings === null) {
      if (this.#isCandidate) this.#host.meta.set(TURNED_OFF_META)
      return Number.POSITIVE_INFINITY
    }
    this.#announceCandidacy(settings)
    if (!this.#isOrdering()) return POLL_MS
    if (!isDeepStrictEqual(await this.#wishes(signal), this.#given)) this.#onChange()
    return HOLDER_POLL_MS
  }

  #announceCandidacy(settings: OrderSettings): void {
    const { meta, leases, views, membership, client } = this.#host
    const hasLocked = this.#store.locked.length > 0
    meta.set(fitnessMeta({ settings, hasLocked, seesRouters: views.traefik !== undefined }))
    if (!this.#isCandidate)
      leases.define(ORDERING_LEASE, orderingPolicy({ membership, status: () => client.status() }))
    this.#isCandidate = true
  }

  async #wishes(signal: AbortSignal): Promise<CertificateWishes> {
    const { leases, options } = this.#host
    const wishes = await wishesOf(this.#host, signal)
    if (!leases.mayHold(ORDERING_LEASE)) return { ...wishes, gap: 'it passes the lease on' }
    // Hold back orders until changed settings have been read, so that new names are not ordered from the previous CA.
    return isDeepStrictEqual(this.#own?.options, options())
      ? wishes
      : { ...wishes, gap: 'it reads its new settings' }
  }

  #isOrdering(): boolean {
    return this.settings() !== null && heldLease(this.#host.leases, ORDERING_LEASE) !== null
  }
}

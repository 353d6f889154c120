import { hash } from 'node:crypto'
import type { FastifyRequest } from 'fastify'
import { servedOf } from '../../../providers/certificates/served.ts'
import type { CertificateStore } from '../../../providers/certificates/store.ts'
import type { Poll } from '../../../providers/traefik/polls/polls.ts'
import type { Addition, Additions } from '../../../providers/traefik/view/additions.ts'
import type { TraefikAdditions } from '../../contract/views.ts'
import type { HttpError } from '../../http/base/errors.ts'
import type { PrivateKeyAccess } from './key-access.ts'

interface AdditionsCollaborators {
  readonly store: CertificateStore
  readonly right: Pick<PrivateKeyAccess, 'secretStatus' | 'refusal'>
  /** The routes to the open challenges, for this poller; null if there are none. */
  readonly routesFor: (request: FastifyRequest) => Additions['routes']
  readonly wall: () => number
}

/** Adds the certificates to the document of a poller that may have them, and the routes to challenges to every document. */
export class CertificateAdditions implements TraefikAdditions {
  readonly #with: AdditionsCollaborators
  #last: { version: number; fromMs: number; untilMs: number; list: Addition<Buffer> | null } | null = null

  constructor(collaborators: AdditionsCollaborators) {
    this.#with = collaborators
  }

  keys(request: FastifyRequest): Poll['keys'] {
    return this.#with.right.secretStatus(request)
  }

  /** A document without certificates takes them all from a running Traefik, while after an error it keeps what it has. */
  refusal(request: FastifyRequest): HttpError | null {
    const { store, right } = this.#with
    if (this.keys(request) === 'none') return null
    return store.isKnown && store.certificates.size + store.locked.length === 0
      ? null
      : right.refusal(request)
  }

  /** A locked certificate is no reason to wait: only an operator can end that, and all routes would be frozen meanwhile. */
  lack(request: FastifyRequest): string | null {
    if (this.keys(request) !== 'valid' || this.#with.store.isKnown) return null
    return 'no leader has told this node yet which certificates there are'
  }

  of(request: FastifyRequest): Additions {
    return {
      routes: this.#with.routesFor(request),
      certificates: this.keys(request) === 'valid' ? this.#list() : null,
    }
  }

  /** Encoded once for all polls, since 500 certificates are megabytes. */
  #list(): Addition<Buffer> | null {
    const { store, wall } = this.#with
    const now = wall()
    const last = this.#last
    if (last?.version === store.version && last.fromMs <= now && now < last.untilMs) return last.list
    const { certificates, untilMs } = servedOf(store.certificates.values(), now)
    const items = certificates.map(({ id, chain }) => ({ certFile: chain, keyFile: store.keyOf(id) }))
    const tag = hash('sha256', certificates.map(({ chain }) => chain).join(''), 'base64url')
    const list = items.length === 0 ? null : { tag, value: Buffer.from(JSON.stringify(items)) }
    this.#last = { version: store.version, fromMs: now, untilMs, list }
    return list
  }
}

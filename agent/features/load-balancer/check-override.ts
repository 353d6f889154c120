import { Type } from 'typebox'
import { badRequest } from '../../http/base/errors.ts'
import { firstParam } from '../../http/base/query.ts'
import type { Routes } from '../../http/route-table.ts'

/** An override ends by itself after this time, so a command that is killed leaves none behind. */
const LASTS_MS = 2000

/** `keep`: the last verdict stands, whatever the proxy does. `fail`: the check fails, however well the proxy looks. */
export type OverrideMode = 'keep' | 'fail'

/** Lets the command that replaces the proxy of this host choose the moment at which the visitors leave, and at which they may return. */
export class CheckOverride {
  readonly #now: () => number
  #verdict: OverrideMode | null = null
  #endsAt = 0

  /** @param now a monotonic clock in milliseconds */
  constructor(now: () => number) {
    this.#now = now
  }

  /** Null while the ingress health check decides. */
  get verdict(): OverrideMode | null {
    return this.#now() < this.#endsAt ? this.#verdict : null
  }

  set(verdict: OverrideMode): void {
    this.#verdict = verdict
    this.#endsAt = this.#now() + LASTS_MS
  }
}

/** /api/v1/lb/check. */
export function addOverrideRoute(routes: Routes, override: CheckOverride): void {
  routes.add({
    method: 'PUT',
    url: '/api/v1/lb/check',
    permission: 'operator:write',
    summary: `Override the ingress health check of this node for ${LASTS_MS / 1000} s, while its proxy is replaced.`,
    query: Type.Object({
      verdict: Type.Optional(Type.String({ description: 'keep (the last verdict stands) or fail' })),
    }),
    responses: { 200: { description: 'OK' }, 400: '`verdict` is neither keep nor fail' },
    answer: (request) => {
      const verdict = firstParam(request.query, 'verdict')
      if (verdict !== 'keep' && verdict !== 'fail') throw badRequest('write ?verdict=keep or ?verdict=fail')
      override.set(verdict)
    },
  })
}

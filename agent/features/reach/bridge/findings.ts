import { findingsOf } from '../../../findings/finding.ts'
import type { FindingSource } from '../../../findings/source.ts'
import { isLocalRange, isLoopbackRange } from './local-route.ts'

export const BRIDGE_CODES = {
  'local-route-missing': {
    check: 'reach',
    severity: 'fail',
    meaning:
      'A host has no local route for `providers.reach.range`, so its Traefik and its clients reach no tunnel and no `any` address.',
    remedy:
      'Run `sudo constellation setup` on that host. Without systemd, run `ip route add local RANGE dev lo` at each boot.',
  },
} as const

/** Finds that this node lacks the route for the range in force. */
export function localRouteSource(node: string, rangeOf: () => string): FindingSource {
  return {
    find: async () => {
      const range = rangeOf()
      if (isLoopbackRange(range) || (await isLocalRange(range))) return []
      const seen = `${node} has no local route for ${range}, so it reaches no tunnel`
      return [findingsOf(BRIDGE_CODES)('local-route-missing', { node, seen })]
    },
  }
}

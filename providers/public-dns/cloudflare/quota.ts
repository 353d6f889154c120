import type { DnsChange } from '../writer.ts'
import type { DnsChangeObstacle } from '../writing/obstacles.ts'

/** The code for a zone that has as many records as its plan allows. */
export const QUOTA_EXCEEDED = 81045

/** The obstacle of a change that does not fit. */
export const ZONE_FULL: DnsChangeObstacle = {
  kind: 'denied',
  why: `the zone is full (Cloudflare's error ${QUOTA_EXCEEDED}), and each address counts: delete records, leave names to the wildcard, or take a larger plan`,
}

/** How many records a change adds to the zone; negative if it frees some. */
export function growthOf({ before, after }: DnsChange): number {
  return (after?.values.length ?? 0) - (before?.values.length ?? 0)
}

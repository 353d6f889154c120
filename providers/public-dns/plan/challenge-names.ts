import { ancestry } from './names.ts'

const PREFIX = '_acme-challenge.'

/** Where a CA looks for the answer to a DNS-01 challenge about `name` (RFC 8555 §8.4). */
export function challengeNameOf(name: string): string {
  return PREFIX + name.replace(/^\*\./, '')
}

/** Whether the writers may put the answer to a challenge at this name. */
export function isChallengeName(name: string): boolean {
  return name.startsWith(PREFIX)
}

/** Whether a text is a SHA-256 digest in base64url, as every answer to a challenge is. */
export function isChallengeValue(value: string): boolean {
  return /^[\w-]{43}$/.test(value)
}

/** The names above `name` up to the zone, the longest first. */
export function namesAbove(name: string, zone: string): readonly string[] {
  const all = ancestry(name)
  return all.slice(1, all.indexOf(zone) + 1)
}

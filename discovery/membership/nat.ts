import type { Member } from './types.ts'

/** What a member with `mesh.behind_nat` adds to its meta. */
export const NAT_META = { nat: '1' } as const

/** Whether a member says that nodes outside its own network cannot dial it. */
export function isBehindNat(member: Pick<Member, 'meta'> | undefined): boolean {
  return member?.meta.nat === NAT_META.nat
}

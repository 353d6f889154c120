import type { Consequence } from '../../../../agent/contract/consequence.ts'
import type { Forecast, Loss } from '../../../../agent/contract/forecast.ts'
import { lossOf } from '../../../../agent/features/what-if/scenarios.ts'
import type { Member, MemberMeta } from '../../../../discovery/membership/types.ts'

/** The living members n1, n2 and so on, whose ids are their names. */
export function hosts(...metas: readonly MemberMeta[]): Member[] {
  return metas.map((meta, at) => ({
    id: `n${at + 1}`,
    name: `n${at + 1}`,
    address: '',
    status: 'alive',
    incarnation: 1,
    meta,
  }))
}

/** The loss of some members, as the first member computes it. */
export function losing(
  names: string,
  members: readonly Member[] = hosts({}, {}, {}),
  { hasQuorum = true, cordoned = [] as string[], draining = [] as string[] } = {},
): Loss {
  const remaining = members.filter(({ name }) => !names.split(' ').includes(name))
  return lossOf(
    { local: members[0] as Member, members, status: { cordoned, draining } },
    remaining,
    hasQuorum,
  )
}

/** Returns a line `OUTCOME: TEXT` for each consequence. */
export async function told(
  forecast: Forecast,
  loss: Loss,
  ...earlier: readonly Pick<Consequence, 'kind' | 'outcome'>[]
): Promise<string> {
  const found = await forecast(
    loss,
    earlier.map((each) => ({ ...each, text: '' })),
  )
  return found.map(({ outcome, text }) => `${outcome}: ${text}`).join('\n')
}

import { snapshotsIn } from '../../../../../providers/projects/model/snapshots.ts'
import { listed } from '../../../../../runtime/words.ts'
import type { AgentApi, User } from '../../../../cli/procedures/parties.ts'
import type { DataAccount } from '../../contract/account.ts'
import type { PoolSnapshotList } from '../../contract/standby.ts'
import { call, pathOf } from '../calls.ts'
import { usageError } from '../errors.ts'
import { fetchAccount } from './account.ts'
import type { NamedGroup } from './groups.ts'
import { fateLines } from './trash.ts'

interface Deletion {
  /** The data of the project before the deletion; null if the agent is too old to list them. */
  readonly account: DataAccount | null
  readonly rest: PoolSnapshotList
  /** The sentence about the result. */
  readonly holds: string
}

/** Deletes a btrfs snapshot on all hosts. It asks first if that has unsent writes. @throws CliError */
export async function deleteSnapshot(
  api: AgentApi,
  user: User,
  { address, name }: NamedGroup,
  id: string,
): Promise<Deletion> {
  // The snapshot id is validated first, because it becomes part of a URL, where ".." would address the project itself.
  const [snapshot] = snapshotsIn([id])
  if (snapshot === undefined)
    throw usageError(
      `${JSON.stringify(id)} is not the id of a snapshot; \`constellation projects snapshots ${address}\` lists them`,
    )
  const account = await fetchAccount(api, address.replace(/\/.*/s, ''), false)
  const copies = account?.places.filter(({ place }) => 'snapshot' in place && place.snapshot === id) ?? []
  if (snapshot.kind === 'unsent')
    await user.confirm(address, [
      `${id} has writes that the present data lack, and may be their only copy.`,
      ...(account && copies.length > 0 ? fateLines(account, copies) : ['They may be deleted for good.']),
    ])
  const rest = await call<PoolSnapshotList>(api, pathOf(name, `snapshots/${id}`), { method: 'DELETE' })
  const unsure =
    rest.silent.length > 0 ? `, but ${listed(rest.silent)} did not answer, and may still have it` : ''
  return { account, rest, holds: `Deleted ${id}${unsure}.` }
}

import { repositoryAccessOf } from '../../../../providers/projects/backups/access.ts'
import { formerTargetsOf } from '../../../../providers/projects/model/backups/policy.ts'
import type { StoredBackup } from '../../../../providers/projects/model/backups/tags.ts'
import { ProjectError } from '../../../../providers/projects/model/errors.ts'
import type { RepositoryProbe } from '../../../../providers/restic/repository.ts'
import { parseTarget } from '../../../../providers/restic/target.ts'
import { fieldsOf } from '../../../../runtime/json.ts'
import type { BackupListing, NamedTarget } from '../contract/backup-operations.ts'
import type { BackupsContext } from './context.ts'
import { askRepository, dataHostsOf, openNamedTarget, type ResolvedTarget } from './targets.ts'

/** A backup that was found in a target, with the credentials that opened its repository. */
export interface FoundBackup extends StoredBackup, ResolvedTarget {
  /** The address by which any host reaches the backup's target; a local path is prefixed with its host. */
  readonly address: string
}

export interface BackupSearch extends Pick<BackupListing, 'problems'> {
  /** The backups that were found, oldest first. Each is listed once for each target that has it, with the nearest target last. */
  readonly found: readonly FoundBackup[]
}

/** How long a listing of backups waits for a removed target if the project still has others. The removed one may be gone for good. */
const FORMER_TARGET_MS = 30_000

/**
 * Lists the backups in the present and the removed targets of a backup policy, or only in the target `from`.
 * @throws ProjectError `PRJ_REFUSED` if `from` cannot be read
 */
export async function searchBackups(
  context: BackupsContext,
  name: string,
  from: NamedTarget | undefined,
  signal: AbortSignal | undefined,
): Promise<BackupSearch> {
  if (from)
    return openNamedTarget(context, name, from, (each) => searchTargets(context, name, [each], signal, true))
  const policy = context.store.backups.values.get(name)
  const targets = [
    ...(policy?.targets ?? []).map((target) => ({ target })),
    ...(policy ? formerTargetsOf(policy) : []).map((target) => ({ target, isFormer: true as const })),
  ]
  return searchTargets(context, name, targets, signal)
}

/** Lists the backups in these targets. @param isNamed the user has named the only target, so its failure is thrown as a ProjectError */
export async function searchTargets(
  context: BackupsContext,
  name: string,
  targets: readonly (ResolvedTarget & { readonly isFormer?: true })[],
  signal: AbortSignal | undefined,
  isNamed = false,
): Promise<BackupSearch> {
  const homes = dataHostsOf(context.store, name)
  // If the backup target is a local path, each replica writes to that path on its own host, so all of those hosts are read.
  const reads = targets.flatMap(({ isFormer, ...resolved }) => {
    const { address } = resolved.target
    const addresses =
      address.startsWith('/') && homes.length > 1 ? homes.map((node) => `${node}:${address}`) : [address]
    return addresses.map((each) => ({ resolved, address: each, isFormer }))
  })
  const hasPresent = reads.some(({ isFormer }) => !isFormer)
  const problems: BackupListing['problems'][number][] = []
  const lists = await Promise.all(
    reads.map(({ resolved, address, isFormer }) => {
      const limit = isFormer && hasPresent ? AbortSignal.timeout(FORMER_TARGET_MS) : undefined
      const ended = limit ? AbortSignal.any([limit, signal ?? []].flat()) : signal
      return readTarget(context, name, resolved, address, ended).catch((error) => {
        const isLate = limit?.aborted === true && error === limit.reason
        if (!(isLate || error instanceof ProjectError) || (isNamed && reads.length === 1)) throw error
        const text = isLate ? 'it has not answered in time; --from waits longer' : error.message
        const isMissing = fieldsOf(error.cause).code === 'RESTIC_MISSING'
        problems.push({ address, text, ...(isFormer && { isFormer }), ...(isMissing && { isMissing }) })
        return []
      })
    }),
  )
  const nearness = ({ address }: FoundBackup): number => Number(parseTarget(address).kind === 'peer')
  return { found: lists.flat().sort((a, b) => a.atMs - b.atMs || nearness(a) - nearness(b)), problems }
}

/** Returns one entry for each backup, with all targets that have it, and without their credentials. */
export function listingOf({ found, problems }: BackupSearch): BackupListing {
  const backups = [...Map.groupBy(found, ({ id }) => id).values()].map((same) => {
    const { id, atMs, version, method, copy, group, generation, bytes } = same[0] as FoundBackup
    const places = same.map(({ address, snapshot }) => ({ address, snapshot }))
    const optional = { ...(group && { group }), ...(generation && { generation }) }
    return { id, atMs, version, method, copy, ...optional, bytes, places }
  })
  return { backups, problems }
}

async function readTarget(
  context: BackupsContext,
  name: string,
  resolved: ResolvedTarget,
  address: string,
  signal: AbortSignal | undefined,
): Promise<readonly FoundBackup[]> {
  const { target, newPassword, newCredential } = resolved
  const given = repositoryAccessOf(context.store, name, { ...target, address }, newPassword, newCredential)
  const isNewServer = given.hostKey === null && parseTarget(address).kind === 'sftp'
  const { hostKey } = isNewServer
    ? (await askRepository<RepositoryProbe>(context, { kind: 'probe', access: given }, signal)).result
    : given
  const { node, result } = await askRepository<readonly StoredBackup[]>(
    context,
    { kind: 'list', access: { ...given, hostKey } },
    signal,
  )
  const { address: stored, secret, password } = resolved.target
  const way = {
    ...resolved,
    target: { address: stored, secret, password, hostKey },
    address: address.startsWith('/') ? `${node}:${address}` : address,
  }
  return result.map((backup) => ({ ...backup, ...way }))
}

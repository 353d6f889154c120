import { refused } from '../../model/errors.ts'
import { recordOn } from '../../model/record.ts'
import type { PoolHost } from '../host/data-host.ts'
import { accountPlaceText } from '../place-text.ts'
import { placeId } from '../places.ts'
import { WALK_MS } from '../settle/proofs.ts'
import { poolsOf } from '../standby/project-pool.ts'
import type { Standbys } from '../standby/standbys.ts'
import { trashPlace } from '../trash/places.ts'
import { trashSnapshot } from '../trash/pools.ts'
import type { FoundPlace } from './account.ts'
import { examinePlaces } from './examination.ts'
import { takeInventory } from './inventory.ts'
import { type Evidence, judgePlaces } from './verdicts.ts'

/** Asks a host to delete one volume, folder or btrfs pool. It includes what the other hosts store, so that the host can check again that this is safe. */
export interface DeletionRequest extends Omit<Evidence, 'record'> {
  readonly id: string
  /** Set if the user accepts that the data to delete may be more than an outdated copy of the live data. Earlier releases never set this field. */
  readonly mayBeOther?: boolean
}

/**
 * Moves a volume, folder or btrfs pool that a project no longer needs to the trash. It first lists this host's data again, checks that replaced data are
 * unchanged since they were copied, and judges both against the project's current record.
 * @throws ProjectError `PRJ_REFUSED`; PoolError, DockerError
 */
export async function deleteReplaced(
  host: PoolHost,
  standbys: Pick<Standbys, 'keepers' | 'deleteSnapshot'>,
  { id, mayBeOther = false, ...evidence }: DeletionRequest,
  signal: AbortSignal,
): Promise<void> {
  const { name } = evidence
  const { node, storage } = host
  const pools = await poolsOf(host, name, signal)
  const place = await host.marks.alone(name, async () => {
    const record = recordOn(host.records?.projects.values.get(name), host.node)
    const found = await takeInventory(host, { name, record }, pools, signal)
    const only = ({ place }: FoundPlace): boolean => !mayBeOther && placeId(node, place) === id
    const limits = { provingMs: WALK_MS, othersMs: 0, only }
    const own = { ...found, places: await examinePlaces(host, { name, record }, found, limits, signal) }
    const inventories = [own, ...evidence.inventories.filter((each) => each.node !== node)]
    const entry = judgePlaces({ ...evidence, record, inventories }).find(
      (each) => each.id === id && each.node === node,
    )
    if (entry === undefined) return null
    const { place, keptBecause, otherBecause } = entry
    const stays = (why: string) => refused(`${accountPlaceText(place)} stays, since ${why}`)
    if (keptBecause !== null) throw stays(keptBecause)
    if (otherBecause !== undefined && !mayBeOther) throw stays(otherBecause)
    if ('pool' in place) return place
    const { keys = [] } = own.places.find((each) => placeId(node, each.place) === id) ?? {}
    const obstacle = await trashPlace(host, name, { place, keys, wasLive: false }, signal)
    if (obstacle !== null) throw stays(obstacle)
    if (await storage.has(place, signal)) throw stays('something has begun to use it')
    return place
  })
  if (place === null) return
  if ('pool' in place) {
    const { snapshot } = place
    const pool = pools.find((each) => each.name === place.pool)
    if (snapshot !== undefined && standbys.keepers.get(name)?.pool.name === place.pool)
      await standbys.deleteSnapshot(name, snapshot, signal)
    else
      await pool?.alone(signal, () =>
        snapshot === undefined ? pool.delete(signal) : trashSnapshot(pool, snapshot, signal),
      )
  }
  host.log.info({ project: name, place }, 'replaced data were deleted on request')
}

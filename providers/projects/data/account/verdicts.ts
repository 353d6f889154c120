import { posix } from 'node:path'
import { compareText } from '../../../../runtime/text.ts'
import { areOverlapping, itemText, splitKey } from '../../model/data-keys.ts'
import { presentHostOf } from '../../model/pool-contents.ts'
import { dataHolderOf, epochOf, isPooled, replicasOf } from '../../model/pooled.ts'
import type { DataPlace, Project } from '../../model/project.ts'
import { hasHomeOn, isRemoved, recordOn } from '../../model/record.ts'
import { holdsAny, placeId } from '../places.ts'
import type { Proof } from '../summary.ts'
import { PLACE_STATES } from '../summary.ts'
import type { AccountEntry, FoundPlace, Inventory } from './account.ts'

/** All that is known about the data of one project or service group, across all hosts. */
export interface Evidence {
  readonly name: string
  /** The project's record; undefined after the project was removed. */
  readonly record: Project | undefined
  /** The volumes, folders and btrfs pools of this project or service group, from each host that has answered. */
  readonly inventories: readonly Inventory[]
  /** The hosts that did not answer when asked which data of the project they store. */
  readonly silent: readonly string[]
  /** The hosts that report that the data of their replica of the project are missing or not the right ones. */
  readonly lacking: readonly string[]
}

type Placed = FoundPlace & { readonly node: string }
type State = AccountEntry['state']

const UNPROVED: Readonly<Partial<Record<Proof, string>>> = {
  none: 'nothing proves that its files were copied',
  changed: 'it has changed since it was copied',
  unfinished: 'it could not be compared with its copy in time',
}
const REFILLED = 'somebody has put it under a name that the project had left'

/** Decides the state of each volume, folder and btrfs pool of a project, and whether it may be deleted. In doubt it is kept. */
export function judgePlaces(evidence: Evidence): readonly AccountEntry[] {
  const { name, inventories } = evidence
  const found = inventories.flatMap(({ node, places }) => places.map((each) => ({ ...each, node })))
  const all = [...found, ...recordedOnSilent(evidence)]
  const states = new Map(all.map((each) => [each, provedState(each, stateOf(each, all, evidence))]))
  const current = found.filter((each) => states.get(each) === 'live' && isConfirmed(each, evidence))
  const entries = all.map((each): AccountEntry => {
    const { node, place, keys, bytes, at, usedBy, foreignBecause, isOutside, isRefilled, contents } = each
    const state = states.get(each) as State
    const inUse =
      usedBy.length > 0 ? `${usedBy.join(' and ')} ${usedBy.length > 1 ? 'use' : 'uses'} it` : undefined
    const whole =
      all.find((other) => other.node === node && other.epochs && poolOf(other) === poolOf(each)) ?? each
    const outside = isOutside && 'it lies outside of the folders that Constellation manages'
    const refilled = isRefilled && state === 'other' && REFILLED
    const restored = isRestoredOver(each, evidence) && 'a restore has set it aside'
    // A host with an earlier release reports only the keys of the volumes and folders in a btrfs pool, without their names.
    const inside = 'pool' in place && (each.inside ?? keys.map((key) => ({ key, name: null })))
    return {
      ...{ id: placeId(node, place), node, group: name, key: 'pool' in place ? 'pool' : (keys[0] ?? '') },
      ...{ place, state, bytes, at, usedBy },
      ...(state === 'other' && { otherBecause: refilled || restored || UNPROVED[each.proof ?? 'none'] }),
      ...(contents && { contents }),
      ...(inside && { inside }),
      keptBecause: inUse ?? foreignBecause ?? whyNeeded(each, state, { all, current }, evidence),
      sparedBecause:
        inUse ??
        foreignBecause ??
        (outside || refilled || (whole.usedBy.length > 0 ? 'its pool is in use' : null)),
    }
  })
  const rank = ({ state }: AccountEntry): number => PLACE_STATES.indexOf(state)
  return entries.sort((a, b) => rank(a) - rank(b) || compareText(a.node, b.node) || compareText(a.key, b.key))
}

/** Returns the data that the project's record lists on hosts that did not answer. A removal waits for those hosts, so the user must see them. */
function recordedOnSilent({ record, silent }: Evidence): readonly Placed[] {
  if (record === undefined) return []
  const unseen = { role: 'current', at: null, bytes: null, usedBy: [] } as const
  if (isPooled(record))
    return [dataHolderOf(record), ...replicasOf(record)]
      .filter((node) => silent.includes(node))
      .map((node) => ({
        ...unseen,
        node,
        place: { pool: record.standby.pool },
        keys: Object.keys(record.homes[0]?.places ?? {}),
      }))
  const items = record.versions.flatMap(({ shape }) => shape.data)
  return [...record.homes, ...(record.formerHomes ?? [])]
    .filter(({ node }) => silent.includes(node))
    .flatMap(({ node, places }) =>
      Object.entries(places).map(([key, place]) => ({
        ...{ ...unseen, node, place, keys: [key] },
        ...(isUsersOwn(record, node, key, place) && { isOutside: true as const }),
        ...(items.some((item) => item.key === key && item.volume?.isExternal) && {
          foreignBecause: 'it is external or shared',
        }),
      })),
    )
}

/** Tells from the project's record alone whether data lie in the user's own folder: at an absolute path, or beside the Compose file. */
function isUsersOwn({ folders }: Project, node: string, key: string, place: DataPlace): boolean {
  const [{ kind, rest }, folder] = [splitKey(key), folders?.[node]]
  if (kind !== 'folder') return kind === 'path'
  return folder !== undefined && 'path' in place && place.path === posix.resolve(folder, rest)
}

/** Data count as `replaced` (a mere old copy) only if a checksum shows that they were copied, which no project record can show; else as `other`. */
function provedState({ proof }: Placed, state: State): State {
  return state === 'replaced' && proof !== 'unchanged' ? 'other' : state
}

/** Tells whether a restore has replaced a volume or folder. A restore copies nothing of the old data, so no checksum can prove them a mere old copy. */
function isRestoredOver({ replacedBy }: Placed, { record }: Evidence): boolean {
  return record?.outcomes.some(({ of, kind }) => of === replacedBy && kind === 'restore') === true
}

function stateOf(found: Placed, all: readonly Placed[], evidence: Evidence): State {
  const { node, place, role, at } = found
  if ('pool' in place) return place.snapshot === undefined ? stateOfPool(found, all, evidence) : 'unsent'
  const { homes = [], formerHomes = [], replacedCopies = [] } = evidence.record ?? {}
  const isNamed = [...homes, ...formerHomes].some(
    (home) => home.node === node && holdsAny(place, home.places),
  )
  if (isNamed || role === 'scratch') return 'live'
  if (found.isStandIn && !(evidence.record && presentHostOf(evidence.record) === node)) return 'unused'
  if (role !== 'current') return role === 'stale' ? 'replaced' : 'incoming'
  // Data that this host still marks as current count as replaced if a user has chosen other data since, as with a restore.
  const items = recordOn(evidence.record, node)?.versions.at(-1)?.shape.data ?? []
  const isLocal = !items.some(({ key, scope }) => scope !== 'local' && found.keys.includes(key))
  const isCopyReplaceable = found.isPerCopy || (evidence.record !== undefined && isPooled(evidence.record))
  const chosenAt = [
    ...replacedCopies.flatMap((each) => (isCopyReplaceable && each.node === node ? each.at : [])),
    ...homes.flatMap(({ acceptedAt }) => (found.isPerCopy ? [] : (acceptedAt ?? []))),
  ]
  return isLocal && at !== null && chosenAt.some((each) => each > at) ? 'replaced' : 'live'
}

function stateOfPool(found: Placed, all: readonly Placed[], { record, inventories }: Evidence): State {
  const { node, epochs = { newest: 0, live: [] } } = found
  const pool = poolOf(found)
  if (record !== undefined && pool === record.standby?.pool) {
    if (!isPooled(record)) return 'incoming'
    return dataHolderOf(record) === node || epochs.newest > epochOf(record) ? 'live' : 'standby'
  }
  const retired = record?.retiredPools?.find((each) => each.pool === pool)
  if (retired !== undefined)
    return epochs.newest > retired.epoch || epochs.live.some((each) => each !== retired.epoch)
      ? 'unsent'
      : 'replaced'
  const replaced = inventories.flatMap(({ replacedPools }) => replacedPools)
  const hasData = record?.homes.some(({ places }) => Object.keys(places).length > 0)
  if (hasData || epochs.newest === 0 || replaced.includes(pool ?? '')) return 'replaced'
  // If no project record names a btrfs pool, the pool that a new deploy would continue with counts as the live one.
  const pools = all.filter((each) => each.epochs?.newest && !replaced.includes(poolOf(each) ?? ''))
  const [latest] = pools.toSorted((a, b) => compareText(b.at ?? '', a.at ?? ''))
  if (latest === undefined || poolOf(latest) !== pool) return 'replaced'
  const rank = ({ epochs: each }: Placed): number =>
    2 * (each?.newest ?? 0) + Number(each?.live.includes(each.newest))
  return pools.some((each) => poolOf(each) === pool && rank(each) > rank(found)) ? 'standby' : 'live'
}

/** Tells whether a live volume, folder or btrfs pool is reported as current by its host, and the project's record agrees. */
function isConfirmed({ node, role, epochs }: Placed, { record, lacking }: Evidence): boolean {
  if (role !== 'current' || lacking.includes(node)) return false
  // Check that the project's record lists this host: after a restore of the cluster's state, it may point to data that the project no longer uses.
  const isNamed = record === undefined || record.homes.length === 0 || hasHomeOn(record, node)
  return isNamed && (epochs === undefined || epochs.live.includes(epochs.newest))
}

function whyNeeded(
  found: Placed,
  state: State,
  { all, current }: { readonly all: readonly Placed[]; readonly current: readonly Placed[] },
  { record, inventories, silent }: Evidence,
): string | null {
  const { node, place, keys, replacedBy, mayBeShared, epochs } = found
  // A deploy is refused while it finds the same volumes and folders both in a btrfs pool and outside, so the user is allowed to delete the pool.
  const isContested = record === undefined && 'pool' in place && isAlsoOutsidePools(found, current)
  if (state === 'live' && !isContested) return 'it has the current data'
  if (state === 'standby' && !isContested)
    return record?.standby && record.standby.node !== node && record.move === null
      ? 'its host deletes it by itself, once the standby is current and it has no snapshot to keep'
      : 'it is the copy for a takeover'
  if (state === 'incoming') return 'a move or a restore is writing it'
  if (record && (record.move !== null || record.rollout !== null || isRemoved(record)))
    return 'a change of the project is under way, which may go back to it'
  const newer = current.filter((each) => each !== found)
  const isCovered = (key: string): boolean =>
    newer.some((each) => each.keys.some((other) => areOverlapping(other, key)))
  const lacked = keys.find((key) => !isCovered(key))
  if (newer.length === 0 || lacked !== undefined) {
    const asked = record?.homes.length ? silent.filter((each) => hasHomeOn(record, each)) : silent
    if (asked.length > 0) return `${asked.join(', ')} did not confirm that the newer data exist`
    return newer.length === 0
      ? 'no host has newer data'
      : `no host has newer data of ${lacked?.startsWith('anonymous:') ? itemText(lacked) : JSON.stringify(lacked)}`
  }
  // All replicas use the same volume names, and this host's former replica may be on any host. So every host with a replica must confirm newer data.
  const hasNewer = (host: string): boolean => newer.some((each) => each.node === host)
  const unconfirmed = found.isPerCopy && !hasNewer(node) && record?.homes.find((home) => !hasNewer(home.node))
  if (unconfirmed) return `${unconfirmed.node} did not confirm that the newer data exist`
  const isExcluding = inventories.some(({ exclusions }) =>
    exclusions.some(({ id, nodes }) => id === replacedBy || nodes.includes(node)),
  )
  // Release 0.7.0 did not note on the hosts that a restored backup had excluded files, so also check the restore's outcome in the project's record.
  const wasExcluding = record?.outcomes.some(({ of, hasExclusions }) => of === replacedBy && hasExclusions)
  if (isExcluding || wasExcluding)
    return 'it may have the only copy of files that the restored backup has excluded'
  const twin =
    mayBeShared &&
    newer.find((each) => 'path' in each.place && 'path' in place && each.place.path === place.path)
  if (twin) return `it may be the same storage as the live data on ${twin.node}`
  const hasUnsent =
    epochs && all.some((each) => each !== found && each.node === node && poolOf(each) === poolOf(found))
  return hasUnsent ? 'it has unsent writes; first delete those, by their id in this list' : null
}

/** Tells whether every volume and folder in a btrfs pool also has current data outside any pool. Having only one of its subfolders does not count. */
function isAlsoOutsidePools({ keys }: Placed, current: readonly Placed[]): boolean {
  const outside = current.flatMap((each) => ('pool' in each.place ? [] : each.keys))
  return keys.length > 0 && keys.every((key) => outside.includes(key))
}

function poolOf({ place }: FoundPlace): string | undefined {
  return 'pool' in place ? place.pool : undefined
}

import type { DnsChange, DnsRefusal, FencingContext } from '../writer.ts'
import { applyInBatches } from '../writing/batches.ts'
import { leftOverMarkers, markedBy, withOwners } from '../writing/markers.ts'
import {
  bystanders,
  type DnsChangeObstacle,
  EDITED,
  isWritableName,
  obstacleTo,
  sharedTtlObstacle,
  subjectOf,
} from '../writing/obstacles.ts'
import { indexSets } from '../writing/records.ts'
import type { DnsConnection } from './connection.ts'
import { raiseFence } from './fence.ts'
import { isOutdated, sweepOf, updateDenial, updateFor } from './updates.ts'
import type { UpdateSections, WireRecord } from './wire.ts'

/** Leaves room for the header and the signature in a message of 65,535 bytes. */
const UPDATE_BYTES_MAX = 64_000

/** Raises the fence, applies the changes that were planned from `records`, and removes left-over markers. @throws DnsWriterError */
export async function applyChanges(
  connection: DnsConnection,
  changes: readonly DnsChange[],
  records: readonly WireRecord[],
  fencing: FencingContext,
): Promise<readonly DnsRefusal[]> {
  const { zone } = connection
  const { cluster } = fencing
  const standing = indexSets(records)
  const owned = indexSets(withOwners(records, zone, markedBy(records, zone)))
  const fence = await raiseFence(connection, fencing)
  const send = async (updates: readonly UpdateSections[]): Promise<DnsChangeObstacle | null> => {
    const prerequisites = [fence, ...updates.flatMap((update) => update.prerequisites)]
    const edits = updates.flatMap((update) => update.edits)
    const bytes = [...prerequisites, ...edits].reduce((sum, record) => sum + record.length, 0)
    if (bytes > UPDATE_BYTES_MAX)
      return { kind: 'denied', why: 'the name has more addresses than fit into one update' }
    const rcode = await connection.update({ prerequisites, edits }, fencing)
    if (rcode === 'NOERROR') return null
    if (!isOutdated(rcode)) return { kind: 'denied', why: updateDenial(rcode, 'this name and type').message }
    // The answer does not say which prerequisite failed. This throws if a later holder has raised the fence.
    await raiseFence(connection, fencing)
    return EDITED
  }
  const refusals = await applyInBatches(changes, {
    obstacle: (change) => obstacleTo(change, standing, zone) ?? sharedTtlObstacle(change, owned, cluster),
    send: (batch) => send(batch.map((change) => updateFor(change, standing, zone, cluster))),
  })
  const refused = new Set(refusals.map(({ change }) => change))
  const applied = changes.filter((change) => !refused.has(change))
  const appliedTo = indexSets(applied.map((change) => ({ ...subjectOf(change), change })))
  for (const marker of leftOverMarkers(records, zone, cluster)) {
    const change = appliedTo(marker.name, marker.type)[0]?.change
    const untouched = change === undefined ? standing(marker.name, marker.type) : bystanders(change, standing)
    const addresses = [...untouched.map(({ value }) => value), ...(change?.after?.values ?? [])]
    if (isWritableName(marker.name, zone) && !addresses.includes(marker.address))
      await send([sweepOf(marker, addresses)])
  }
  return [...refusals, ...(await findDropped(connection, applied))]
}

/** Reads back, because BIND answers NOERROR when it drops the addresses beyond a limit of its update policy. */
async function findDropped(
  connection: DnsConnection,
  applied: readonly DnsChange[],
): Promise<readonly DnsRefusal[]> {
  const refusals: DnsRefusal[] = []
  for (const change of applied) {
    const { before, after } = change
    if (after === null || after.values.length <= (before?.values.length ?? 0)) continue
    const served = new Set((await connection.lookUp(after.name, after.type)).map(({ value }) => value))
    const dropped = after.values.filter((value) => !served.has(value))
    if (dropped.length === 0) continue
    refusals.push({
      change,
      kind: 'denied',
      why: `the server took the update but does not serve ${dropped.join(', ')}: see its log and its update policy`,
    })
  }
  return refusals
}

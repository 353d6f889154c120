import type { DnsChange, DnsRefusal } from '../writer.ts'
import { type DnsChangeObstacle, subjectOf } from './obstacles.ts'

interface Sender {
  /** What is known to stand against a change without asking the service. */
  obstacle(change: DnsChange): DnsChangeObstacle | null
  /** Only changes of one group share a batch. Groups go in the order of their first changes. */
  groupOf?(change: DnsChange): unknown
  /** Applies a batch. Answers null, or why the service did not take it. */
  send(batch: readonly DnsChange[]): Promise<DnsChangeObstacle | null>
}

/**
 * Sends the changes as a batch, and halves a refused batch until the refused changes or units stand alone. Deletions follow in a batch of
 * their own, unless another change of their name was refused: a name that moves from A to AAAA must never have neither.
 */
export async function applyInBatches(
  changes: readonly DnsChange[],
  sender: Sender,
): Promise<readonly DnsRefusal[]> {
  const refusals: DnsRefusal[] = []
  const unserved = new Set<string>()
  const passes = (unit: readonly DnsChange[], obstacle: DnsChangeObstacle | null): boolean => {
    if (obstacle === null) return true
    for (const change of unit) {
      refusals.push({ change, ...obstacle })
      if (change.after !== null) unserved.add(change.after.name)
    }
    return false
  }
  const obstacleOf = (change: DnsChange): DnsChangeObstacle | null =>
    change.after === null && unserved.has(subjectOf(change).name)
      ? { kind: 'conflict', why: 'the record stays until the other change of its name is taken' }
      : sender.obstacle(change)
  const attempt = async (units: readonly (readonly DnsChange[])[]): Promise<void> => {
    const batch = units.filter((unit) => passes(unit, unit.map(obstacleOf).find(Boolean) ?? null))
    const [first] = batch
    if (first === undefined) return
    const obstacle = await sender.send(batch.flat())
    if (batch.length === 1) passes(first, obstacle)
    else if (obstacle !== null) {
      await attempt(batch.slice(0, batch.length >> 1))
      await attempt(batch.slice(batch.length >> 1))
    }
  }
  for (const deletes of [false, true]) {
    const part = changes.filter(({ after }) => (after === null) === deletes)
    for (const group of Map.groupBy(part, (change) => sender.groupOf?.(change)).values())
      await attempt([...Map.groupBy(group, (change) => change.unit ?? change).values()])
  }
  return refusals
}

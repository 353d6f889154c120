import type { DnsChange, FencingContext, TextEdit } from '../writer.ts'
import { type DnsChangeObstacle, subjectOf } from '../writing/obstacles.ts'
import type { SetLookup } from '../writing/records.ts'
import type { CloudflareRecord, Envelope } from './answers.ts'
import type { CloudflareWrite } from './api.ts'
import { stamped } from './comment.ts'
import { QUOTA_EXCEEDED, ZONE_FULL } from './quota.ts'

/** The limit of the free plan. */
const BATCH_OPERATIONS_MAX = 200
/** The least that Cloudflare allows. */
const TEXT_TTL_SECONDS = 60
/** The code for a record that does not exist. */
export const NO_SUCH_RECORD = 81044
/** The record is gone, or another one or a Worker stands in its way. */
const CONFLICT_CODES: readonly number[] = [NO_SUCH_RECORD, 81053, 81054, 81056, 81057, 81058, 81062]

interface Fields {
  readonly name: string
  readonly type: 'A' | 'AAAA' | 'TXT'
  readonly content: string
  readonly ttl: number
  readonly proxied: boolean
  readonly comment: string
}

interface Operations {
  readonly posts: Fields[]
  readonly patches: (Fields & { readonly id: string })[]
  readonly deletes: { readonly id: string }[]
}

/**
 * The operations for some changes. A new address takes over the record of an old one, because a batch reaches Cloudflare's name
 * servers record by record: between a deletion and a creation the name would have no address.
 */
export function operationsFor(
  changes: readonly DnsChange[],
  standing: SetLookup<CloudflareRecord>,
  fencing: FencingContext,
): Operations {
  const operations: Operations = { posts: [], patches: [], deletes: [] }
  for (const change of changes) {
    const { name, type, ttlSeconds: ttl, proxied } = subjectOf(change)
    const wanted = change.after?.values ?? []
    const old = standing(name, type).filter(({ value }) => change.before?.values.includes(value))
    const spare = old.filter(({ value }) => !wanted.includes(value))
    for (const content of wanted) {
      const record = old.find(({ value }) => value === content) ?? spare.pop()
      const fields = { name, type, content, ttl, proxied, comment: stamped(record?.comment ?? '', fencing) }
      if (record === undefined) operations.posts.push(fields)
      else if (differs(record, fields)) operations.patches.push({ ...fields, id: record.id })
    }
    operations.deletes.push(...spare.map(({ id }) => ({ id })))
  }
  return operations
}

/** The operations for an edit of these TXT records. Each value is a record of its own. */
export function textOperationsFor(
  { name, add, remove }: TextEdit,
  standing: readonly CloudflareRecord[],
  fencing: FencingContext,
): Operations {
  const fields = {
    name,
    type: 'TXT',
    ttl: TEXT_TTL_SECONDS,
    proxied: false,
    comment: stamped('', fencing),
  } as const
  const missing = add.filter((value) => !standing.some((record) => record.value === value))
  return {
    posts: missing.map((value) => ({ ...fields, content: `"${value}"` })),
    patches: [],
    deletes: standing.filter(({ value }) => remove.includes(value)).map(({ id }) => ({ id })),
  }
}

function differs(record: CloudflareRecord, { content, ttl, proxied, comment }: Fields): boolean {
  return (
    record.value !== content ||
    record.ttlSeconds !== ttl ||
    record.proxied !== proxied ||
    record.comment !== comment
  )
}

type Send = (write: CloudflareWrite) => Promise<Envelope>

/** Sends operations as one transaction. Answers null, or why none of them was applied. */
export async function sendBatch(operations: Operations, send: Send): Promise<DnsChangeObstacle | null> {
  const count = Object.values(operations).flat().length
  if (count === 0) return null
  if (count > BATCH_OPERATIONS_MAX) return { kind: 'denied', why: 'the batch is too large' }
  return obstacleOf(await send((records, zoneId) => records.batch({ zone_id: zoneId, ...operations })))
}

/** Sends operations one by one, deletions last, and stops at the first that is refused. */
export async function sendSingly(
  { posts, patches, deletes }: Operations,
  send: Send,
): Promise<DnsChangeObstacle | null> {
  const writes = [
    ...patches.map(
      ({ id, ...fields }): CloudflareWrite =>
        (records, zoneId) =>
          records.edit(id, { zone_id: zoneId, ...fields }),
    ),
    ...posts.map(
      (fields): CloudflareWrite =>
        (records, zoneId) =>
          records.create({ zone_id: zoneId, ...fields }),
    ),
    ...deletes.map(
      ({ id }): CloudflareWrite =>
        (records, zoneId) =>
          records.delete(id, { zone_id: zoneId }),
    ),
  ]
  for (const write of writes) {
    const obstacle = obstacleOf(await send(write))
    if (obstacle !== null) return obstacle
  }
  return null
}

function obstacleOf({ isSuccess, codes, why }: Envelope): DnsChangeObstacle | null {
  if (isSuccess) return null
  if (codes.includes(QUOTA_EXCEEDED)) return ZONE_FULL
  return {
    kind: codes.some((code) => CONFLICT_CODES.includes(code)) ? 'conflict' : 'denied',
    why: `Cloudflare answers ${why}`,
  }
}

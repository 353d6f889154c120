import { isIP } from 'node:net'

/** A record as the API shows it. */
export interface ApiRecord {
  readonly id: string
  readonly name: string
  readonly type: string
  readonly content: string
  readonly ttl: number
  readonly proxied: boolean
  readonly comment: string | null
}

export type Batch = Partial<Record<'deletes' | 'patches' | 'posts', readonly Partial<ApiRecord>[]>>

/** What writers did that they should not. Each list names records and stays empty in a good run. */
export interface Oracles {
  /** Writes that changed nothing: a plan that does not become empty. */
  readonly idleWrites: string[]
  /** Records without a marker, or with that of another cluster, that were deleted or changed in more than their comment. */
  readonly foreignChanges: string[]
  /** Names that lost their last address, even for a moment within a batch. */
  readonly emptiedNames: string[]
  /** Requests beyond 1,200 in five minutes. */
  readonly overBudget: string[]
  /** Writes that took effect after one of the same cluster with a higher token. */
  readonly staleWrites: string[]
  /** Attempts to create a record that exists. */
  readonly duplicates: string[]
}

export class ApiError extends Error {
  readonly status: number
  readonly code: number

  constructor(status: number, code: number, message: string) {
    super(message)
    this.status = status
    this.code = code
  }
}

const FIELDS: readonly string[] = ['id', 'name', 'type', 'content', 'ttl', 'proxied', 'comment']
const isAddress = ({ type }: ApiRecord): boolean => type === 'A' || type === 'AAAA'
const stampOf = (record: ApiRecord | null): readonly string[] =>
  /constellation:(\S+);t=(\d+)/.exec(record?.comment ?? '')?.slice(1) ?? []

/** One operation that took effect. */
interface Step {
  readonly before: ApiRecord | null
  readonly after: ApiRecord | null
  readonly empties: boolean
}

/** The records of a zone on the free plan, with Cloudflare's rules. */
export class CloudflareZone {
  records = new Map<string, ApiRecord>()
  /** The quota of a free zone that was made since September 2024. */
  recordsMax = 200
  /** The names that Workers have as custom domains. */
  readonly workerNames = new Set<string>()
  /** All operations of writers. */
  readonly history: Step[] = []
  readonly oracles: Oracles = {
    idleWrites: [],
    foreignChanges: [],
    emptiedNames: [],
    overBudget: [],
    staleWrites: [],
    duplicates: [],
  }
  readonly #zone: string
  readonly #tokens = new Map<string, number>()
  #ids = 0

  constructor(zone: string) {
    this.#zone = zone
  }

  /** Applies all operations or none, and answers their records. @throws ApiError */
  transact({ deletes = [], patches = [], posts = [] }: Batch, by: 'writer' | 'person'): Batch {
    if (deletes.length + patches.length + posts.length > 200)
      throw new ApiError(400, 1004, 'Too many operations')
    const draft = new Map(this.records)
    const steps: Step[] = []
    const find = (id = ''): ApiRecord => {
      const record = draft.get(id)
      if (record === undefined) throw new ApiError(404, 81044, 'No such record')
      return record
    }
    const store = (before: ApiRecord | null, fields: Partial<ApiRecord>): ApiRecord => {
      const after = this.#validated({
        ...before,
        ...fields,
        id: before?.id ?? (++this.#ids).toString(16).padStart(32, '0'),
      })
      this.#assertFree(after, draft)
      if (before === null && draft.size >= this.recordsMax)
        throw new ApiError(400, 81045, 'Record quota exceeded.')
      draft.set(after.id, after)
      steps.push({ before, after, empties: false })
      return after
    }
    const result = {
      deletes: deletes.map(({ id }) => {
        const before = find(id)
        draft.delete(before.id)
        steps.push({
          before,
          after: null,
          empties: !draft.values().some((each) => each.name === before.name && isAddress(each)),
        })
        return before
      }),
      patches: patches.map((fields) => store(find(fields.id), fields)),
      posts: posts.map((fields) => store(null, fields)),
    }
    this.records = draft
    if (by === 'writer') for (const step of steps) this.#judge(step)
    return result
  }

  #validated(fields: Partial<ApiRecord>): ApiRecord {
    const { id = '', type = '', content = '', ttl = 0, proxied = false, comment = null } = fields
    const name = fields.name?.toLowerCase() ?? ''
    if (Object.keys(fields).some((field) => !FIELDS.includes(field)))
      throw new ApiError(400, 1004, 'Unknown field')
    if (!`.${name}`.endsWith(`.${this.#zone}`)) throw new ApiError(400, 1004, 'Bad name')
    if (isIP(content) !== ({ A: 4, AAAA: 6 }[type] ?? 0)) throw new ApiError(400, 9005, 'Bad content')
    if (ttl !== 1 && !(ttl >= 60 && ttl <= 86_400)) throw new ApiError(400, 9021, 'Bad TTL')
    if (proxied && /^(10\.|127\.|192\.168\.|fd)/.test(content))
      throw new ApiError(400, 9003, 'Cannot be proxied')
    if ((comment?.length ?? 0) > 100) throw new ApiError(400, 1004, 'The comment is too long')
    const shown = type === 'AAAA' ? new URL(`http://[${content}]`).hostname.slice(1, -1) : content
    return {
      id,
      name,
      type,
      content: type === 'TXT' && !content.startsWith('"') ? `"${content}"` : shown,
      ttl: proxied ? 1 : ttl,
      proxied,
      comment,
    }
  }

  #assertFree(record: ApiRecord, draft: ReadonlyMap<string, ApiRecord>): void {
    if (this.workerNames.has(record.name)) throw new ApiError(400, 81062, 'A Worker has the name')
    for (const other of draft.values()) {
      if (other.name !== record.name || other.id === record.id) continue
      if (other.content === record.content) {
        this.oracles.duplicates.push(record.name)
        throw new ApiError(400, 81058, 'The same record exists')
      }
      const pair = [other, record]
      if (pair.some(isAddress) && pair.some(({ type }) => type === 'CNAME' || type === 'NS'))
        throw new ApiError(400, { CNAME: 81054, NS: 81056 }[other.type] ?? 81053, 'The name is taken')
    }
  }

  #judge(step: Step): void {
    const { before, after, empties } = step
    const name = (after ?? before)?.name ?? ''
    const [[owner], [cluster, token]] = [stampOf(before), stampOf(after)]
    const served = (record: ApiRecord | null): string => JSON.stringify({ ...record, comment: null })
    const isForeign = before !== null && (owner === undefined || owner !== (cluster ?? owner))
    this.history.push(step)
    if (JSON.stringify(before) === JSON.stringify(after)) this.oracles.idleWrites.push(name)
    if (isForeign && served(before) !== served(after)) this.oracles.foreignChanges.push(name)
    if (empties) this.oracles.emptiedNames.push(name)
    if (cluster === undefined) return
    if (Number(token) < (this.#tokens.get(cluster) ?? 0)) this.oracles.staleWrites.push(name)
    else this.#tokens.set(cluster, Number(token))
  }
}

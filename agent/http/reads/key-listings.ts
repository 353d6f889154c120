import { setImmediate as turn } from 'node:timers/promises'
import type { ByteKey, KvEntry, StateView } from '../../../consensus/client.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import type { Caller } from '../../security/access/caller.ts'
import { ClientGoneError } from '../base/errors.ts'
import { listUserEntries } from './user-keys.ts'

/** How many listings can be shared at once. */
const LISTINGS_MAX = 1024
/** Approximate bytes that are rendered before the event loop gets a turn, and those of an entry besides key and value. */
const SLICE_BYTES = 256 * 1024
const ENTRY_BYTES = 100

/** How entries become a JSON array. */
export interface ListFormat {
  /** Formats with the same name must give the same bytes. */
  readonly name: string
  /** A JSON array for some neighbouring entries. `before`: the entry before the first of them. */
  render(entries: readonly KvEntry[], before: KvEntry | undefined): string
}

/** The entries of users below a prefix at one index. */
interface Listing {
  readonly index: number
  readonly entries: readonly KvEntry[]
  readonly format: ListFormat
  /** Whether entries were left out that its readers may not read. */
  readonly isFiltered: boolean
  /**
   * Stays the same while only keys of the cluster change. A write gives its key the largest index there is, and a deletion
   * leaves fewer keys, so equal texts mean an equal listing.
   */
  readonly fingerprint: string
  /** Those who wait for the body. */
  readonly clients: Set<AbortSignal>
  body: Promise<Buffer> | null
}

/**
 * Lists of keys that replies share. One write wakes everybody who follows its prefix, and they all get one rendering. Long
 * lists are rendered in slices and one after the other, so that heartbeats and other requests are served meanwhile.
 */
export class KeyListings {
  /** Weak, so that a listing of any size is shared, and none keeps its memory once it is sent. */
  readonly #known = new Map<string, WeakRef<Listing>>()
  readonly #renderings = new SerialQueue()
  readonly #sends = new SerialQueue()

  /** The present listing, as `caller` may read it. It stays valid when the view changes. */
  of(
    view: Pick<StateView, 'kvList' | 'kvPrefixIndex'>,
    prefix: ByteKey,
    format: ListFormat,
    caller: Caller,
  ): Listing {
    const seesAll = caller.mayBelow('key:read', prefix)
    const name = JSON.stringify([prefix, format.name, seesAll || caller.scope])
    const index = view.kvPrefixIndex(prefix)
    const known = this.#known.get(name)?.deref()
    if (known?.index === index) return known
    const all = listUserEntries(view, prefix)
    const entries = seesAll ? all : all.filter(({ key }) => caller.may('key:read', key))
    const isFiltered = entries.length < all.length
    const newest = entries.reduce((max, { modifyIndex }) => Math.max(max, modifyIndex), 0)
    const fingerprint = `${entries.length} ${newest}`
    const listing: Listing = {
      index,
      entries,
      format,
      isFiltered,
      fingerprint,
      clients: new Set(),
      body: null,
    }
    if (this.#known.size >= LISTINGS_MAX) this.#known.clear()
    this.#known.set(name, new WeakRef(listing))
    return listing
  }

  /** The JSON of a listing. @throws ClientGoneError if `client` has aborted */
  async body(listing: Listing, client: AbortSignal): Promise<Buffer> {
    listing.clients.add(client)
    listing.body ??= this.#render(listing)
    const body = await listing.body.finally(() => listing.clients.delete(client))
    if (body.length > SLICE_BYTES) {
      // A socket takes megabytes in one call, so each long answer begins in a turn of its own.
      await this.#sends.run(() => turn())
    }
    if (client.aborted) throw new ClientGoneError()
    return body
  }

  async #render(listing: Listing): Promise<Buffer> {
    const { entries, format } = listing
    if (sliceEnd(entries, 0) === entries.length) return Buffer.from(format.render(entries, undefined))
    return await this.#renderings.run(() => renderSlices(listing))
  }
}

function sliceEnd(entries: readonly KvEntry[], from: number): number {
  let end = from
  for (let bytes = 0; bytes < SLICE_BYTES && end < entries.length; end++) {
    const { key, value } = entries[end] as KvEntry
    bytes += key.length + value.length + ENTRY_BYTES
  }
  return end
}

async function renderSlices(listing: Listing): Promise<Buffer> {
  const { entries, format, clients } = listing
  const parts: Buffer[] = []
  let closing = '[]'
  for (let from = 0, to = 0; from < entries.length; from = to) {
    await turn()
    if (clients.values().every(({ aborted }) => aborted)) {
      listing.body = null
      throw new ClientGoneError()
    }
    to = sliceEnd(entries, from)
    const text = format.render(entries.slice(from, to), entries[from - 1])
    if (text === '[]') continue
    closing = text.endsWith('\n]') ? '\n]' : ']'
    parts.push(Buffer.from(`${parts.length === 0 ? '[' : ','}${text.slice(1, -closing.length)}`))
  }
  return Buffer.concat([...parts, Buffer.from(closing)])
}

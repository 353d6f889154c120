import type { Timers } from '../../../runtime/clock.ts'
import type { AddressBook, AddressRange } from './address-book.ts'
import { PRIMARY } from './claims.ts'
import type { AnyWish } from './services.ts'

/** One name below `any`. */
export interface AnyName {
  /** The service in lower case. */
  readonly key: string
  /** In lower case; "" for the name of the whole service. */
  readonly tag: string
  readonly wish: AnyWish
  /** Null if there was none left. */
  readonly address: string | null
  readonly port: number
  /** When the last copy stopped asking for it; null while one does. */
  readonly lostAt: number | null
}

/** A name outlives its copies for this long, so that it resolves through a failover or a new deployment. */
export const LINGERS_MS = 10 * 60_000
/** For each service, besides `primary`. */
export const TAGS_MAX = 16
export const NAMES_MAX = 2000

/** Tells names apart. A tag has no slash, but a service may have dots. */
export function nameId(key: string, tag: string): string {
  return `${tag}/${key}`
}

type Wanted = Pick<AnyName, 'key' | 'tag' | 'wish' | 'lostAt'>

/** The names that exist on this node, with their addresses. */
export class AnyNames {
  /** By {@link nameId}. */
  all: ReadonlyMap<string, AnyName> = new Map()
  /** The services that have more tags than names, or no name at all, because of a bound. */
  crowded: ReadonlySet<string> = new Set()
  readonly #book: AddressBook
  readonly #clock: Pick<Timers, 'now'>

  constructor(book: AddressBook, clock: Pick<Timers, 'now'>) {
    this.#book = book
    this.#clock = clock
  }

  /** Whether `update` would remove a name although no wish has changed. */
  get hasExpired(): boolean {
    return this.all.values().some((name) => this.#isExpired(name))
  }

  /** Follows the wishes, which are by service in lower case. `port` is for services that name none. */
  update(wishes: ReadonlyMap<string, AnyWish>, range: AddressRange, port: number): void {
    const next = new Map<string, AnyName>()
    const crowded = new Set<string>()
    const tagCounts = new Map<string, number>()
    for (const [id, wanted] of this.#wanted(wishes)) {
      const tags = (tagCounts.get(wanted.key) ?? 0) + Number(!isBasic(wanted))
      tagCounts.set(wanted.key, tags)
      if (next.size < NAMES_MAX && (tags <= TAGS_MAX || isBasic(wanted)))
        next.set(id, { ...wanted, address: this.#book.take(id, range), port: wanted.wish.port ?? port })
      else if (wanted.lostAt === null) crowded.add(wanted.wish.service)
    }
    for (const id of this.all.keys()) if (!next.has(id)) this.#book.release(id)
    this.all = next
    this.crowded = crowded
  }

  /** In the order of their right to a place: those in use, those that every service has, other tags, and lost ones. */
  #wanted(wishes: ReadonlyMap<string, AnyWish>): readonly (readonly [string, Wanted])[] {
    const wanted = new Map<string, Wanted>()
    for (const [key, wish] of wishes)
      for (const tag of ['', PRIMARY, ...wish.tags])
        wanted.set(nameId(key, tag), { key, tag, wish, lostAt: null })
    for (const [id, { key, tag, wish, lostAt }] of this.all) {
      const lost = { key, tag, wish: wishes.get(key) ?? wish, lostAt: lostAt ?? this.#clock.now() }
      if (!wanted.has(id) && !this.#isExpired(lost)) wanted.set(id, lost)
    }
    const rank = ([id, name]: readonly [string, Wanted]): number => {
      if (name.lostAt !== null) return 3
      return this.all.has(id) ? 0 : 2 - Number(isBasic(name))
    }
    return [...wanted].sort((a, b) => rank(a) - rank(b))
  }

  #isExpired({ lostAt }: Wanted): boolean {
    return lostAt !== null && this.#clock.now() - lostAt >= LINGERS_MS
  }
}

function isBasic({ tag }: Wanted): boolean {
  return tag === '' || tag === PRIMARY
}

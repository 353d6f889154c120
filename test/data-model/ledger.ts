/*
 * Every marker that anybody has written into the data of a deployed project, and where it was last found. The model says what a service
 * must see. This says what must still be somewhere, also after a restore or a removal. `audit.ts` compares it with the hosts.
 */

import type { AccountEntry } from '../../providers/projects/data/account/account.ts'
import { type Violation, violation } from './oracle.ts'

/** A marker within a place that `projects data` lists. */
export interface Find {
  readonly place: AccountEntry
  /** On the host of the place: the marker, or the image of a pool that is not mounted. */
  readonly path: string
}

export interface Entry {
  readonly file: string
  readonly store: string
  /** The user knows its data as a folder or an absolute path, so a prompt does not name them by naming their pool. */
  readonly isInFolder: boolean
  /** A service of the project has had it. Otherwise no place with it is an old copy of the project's data. */
  wasLive: boolean
  /** A prompt that the user has confirmed has named a place with it. */
  isNamed: boolean
  /** It may be missing at the next audit. */
  mayGo: boolean
  finds: readonly Find[]
}

/** Periodic snapshots, and those with replaced data, are thinned out by routine (standby.md, "Snapshots"). */
const THINNED = /\/snapshots\/(?![^/]*(unsent|trash))/
/** The sections of a prompt with the places that stay. */
const SPARING = /^(Spares|Keeps):.*(\n .*)*/gm

export class Ledger {
  /** By the names of their files. */
  readonly entries = new Map<string, Entry>()

  /** Notes a marker. One that is known already can only become live. */
  add(file: string, facts: Pick<Entry, 'store' | 'isInFolder' | 'wasLive'>): void {
    const entry = this.entries.getOrInsert(file, { ...facts, file, isNamed: false, mayGo: false, finds: [] })
    entry.wasLive ||= facts.wasLive
  }

  /** The user has deleted these markers, or has taken them out of the product's care. */
  forget(isMeant: (entry: Entry) => boolean): void {
    for (const entry of this.entries.values()) if (isMeant(entry)) this.entries.delete(entry.file)
  }

  /** The user has done something that may have deleted these markers. Those that the next audit finds must stay. */
  allowLoss(isMeant: (entry: Entry) => boolean): void {
    for (const entry of this.entries.values()) entry.mayGo ||= isMeant(entry)
  }

  /**
   * Notes a prompt that the user confirms. The finds must be those of just before.
   * @param isFinal tells the places that the command may delete for good: those in the trash, or all in a release without one
   */
  confirm(prompt: string, isFinal: (place: AccountEntry) => boolean): void {
    const deleting = prompt.replace(SPARING, '')
    for (const entry of this.entries.values()) {
      const shown = entry.finds.filter(({ place }) => mentions(deleting, place))
      const hasOwnPath = new RegExp(`[/-]${entry.store}x*(?!\\.?\\w)`).test(deleting)
      entry.isNamed ||= shown.some(
        ({ path }) => !entry.isInFolder || !path.includes('/.pools/') || hasOwnPath,
      )
      entry.mayGo ||= entry.isNamed && shown.some(({ place }) => isFinal(place))
    }
  }

  /** Returns those of the entries that are in no listed place, although nothing excuses that. */
  missing(
    entries: readonly Entry[],
    found: ReadonlyMap<string, readonly Find[]>,
    places: readonly AccountEntry[],
  ): Entry[] {
    const isInUse = ({ place }: Find): boolean =>
      places.some(({ id }) => id === place.id) && place.state !== 'trash'
    const wasThinned = ({ finds }: Entry): boolean =>
      finds.length > 0 && finds.every((find) => THINNED.test(find.path) && isInUse(find))
    return entries.filter((entry) => !found.has(entry.file) && !entry.mayGo && !wasThinned(entry))
  }

  /** Takes the result of an audit. What neither a service nor a place has is forgotten, so that one loss is reported once. */
  adopt(found: ReadonlyMap<string, readonly Find[]>, visible: ReadonlySet<string>): void {
    this.forget(({ file }) => !found.has(file) && !visible.has(file))
    for (const entry of this.entries.values())
      Object.assign(entry, { finds: found.get(entry.file) ?? [], mayGo: false })
  }

  /** Reports the places that are offered for deletion as `replaced`, although they have a marker that the live data never had. */
  judgeOffers(found: ReadonlyMap<string, readonly Find[]>): Violation[] {
    return [...this.entries.values()].flatMap(({ file, wasLive }) =>
      (wasLive ? [] : (found.get(file) ?? []))
        .filter(({ place }) => place.state === 'replaced' && place.keptBecause === null)
        .map(({ place, path }) =>
          violation(
            'listed',
            'unproved',
            `${path} on ${place.node} is offered as replaced, but is no copy of live data`,
          ),
        ),
    )
  }
}

/** Tells whether a prompt has the id of a place, its present name, or the name that it had before it went to the trash. */
function mentions(prompt: string, { id, place, trashed }: AccountEntry): boolean {
  const words = new Set(prompt.split(/[\s"`,;:()]+/).map((word) => word.replace(/\.$/, '')))
  const names = [place, trashed?.from ?? {}].flatMap((each) => Object.values(each).slice(-1))
  return [id, ...names].some((name) => words.has(String(name)))
}

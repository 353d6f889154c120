import { isIPv4 } from 'node:net'
import type { Timers } from '../../../runtime/clock.ts'
import { fieldsOf } from '../../../runtime/json.ts'

/** The addresses that names can get. */
export interface AddressRange {
  /** The address that the hash of a name gives, or the next one that is free; null if it finds none. */
  addressFor(name: string, isTaken: (address: string) => boolean): string | null
  includes(address: string): boolean
}

interface Entry {
  readonly address: string
  /** Null while the name is in use. */
  idleAt: number | null
}

const DAY_MS = 86_400_000
/** A client may resolve a name once and connect for days. */
const RESERVED_MS = 7 * DAY_MS
/** A full book gives up the address that has been idle for longest, but none that was used within this time. */
const RESERVED_MS_MIN = DAY_MS
export const ADDRESSES_MAX = 8192

/**
 * Remembers which name has which address, so that an address never passes to another name while clients may still use it. It
 * counts only the time in which the agent runs, so a wrong time of day frees nothing.
 */
export class AddressBook {
  readonly #clock: Pick<Timers, 'now'>
  readonly #onChange: () => void
  readonly #entries = new Map<string, Entry>()
  readonly #taken = new Set<string>()

  /** `onChange` is called when `render` has something new to keep. */
  constructor(clock: Pick<Timers, 'now'>, onChange: () => void) {
    this.#clock = clock
    this.#onChange = onChange
  }

  /** The address of a name, which is in use until `release`. Null if none is free. */
  take(name: string, range: AddressRange): string | null {
    const known = this.#entries.get(name)
    if (known !== undefined && range.includes(known.address)) {
      if (known.idleAt === null) return known.address
      known.idleAt = null
      this.#onChange()
      return known.address
    }
    this.#drop(name)
    this.#makeRoom()
    if (this.#entries.size >= ADDRESSES_MAX) return null
    const address = range.addressFor(name, (each) => this.#taken.has(each))
    if (address === null) return null
    this.#add(name, { address, idleAt: null })
    this.#onChange()
    return address
  }

  /** Keeps the address of a name reserved for a week from now. */
  release(name: string): void {
    const entry = this.#entries.get(name)
    if (entry?.idleAt !== null) return
    entry.idleAt = this.#clock.now()
    this.#onChange()
  }

  /** The book as JSON, for `load`. */
  render(): string {
    const now = this.#clock.now()
    const names = [...this.#entries].map(([name, { address, idleAt }]) => ({
      name,
      address,
      idleMs: Math.round(now - (idleAt ?? now)),
    }))
    return `${JSON.stringify({ version: 1, names })}\n`
  }

  /** Fills an empty book with what `render` wrote. No name is in use then. @throws Error for any other text */
  load(text: string): void {
    const { version, names } = fieldsOf(JSON.parse(text))
    if (version !== 1 || !Array.isArray(names)) throw new Error('it is no list of addresses')
    for (const { name, address, idleMs } of names.slice(0, ADDRESSES_MAX).map(fieldsOf)) {
      if (typeof name !== 'string' || typeof address !== 'string' || typeof idleMs !== 'number') continue
      if (!isIPv4(address) || this.#entries.has(name) || this.#taken.has(address)) continue
      this.#add(name, { address, idleAt: this.#clock.now() - idleMs })
    }
  }

  #makeRoom(): void {
    const now = this.#clock.now()
    let oldest = { name: '', idleMs: 0 }
    for (const [name, { idleAt }] of this.#entries) {
      const idleMs = now - (idleAt ?? now)
      if (idleMs >= RESERVED_MS) this.#drop(name)
      else if (idleMs > oldest.idleMs) oldest = { name, idleMs }
    }
    if (this.#entries.size >= ADDRESSES_MAX && oldest.idleMs >= RESERVED_MS_MIN) this.#drop(oldest.name)
  }

  #add(name: string, entry: Entry): void {
    this.#entries.set(name, entry)
    this.#taken.add(entry.address)
  }

  #drop(name: string): void {
    this.#taken.delete(this.#entries.get(name)?.address ?? '')
    this.#entries.delete(name)
  }
}

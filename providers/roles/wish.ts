import { type Wisher, wishesOf } from '../../discovery/catalog/wishes.ts'
import { messageOf } from '../../runtime/errors.ts'

const DATABASES = ['redis', 'mongodb', 'postgresql'] as const
/** MongoDB allows no more members. */
export const COPIES_MAX = 50

/** A database that the agent can ask for its role. */
export type Database = (typeof DATABASES)[number]

/** The value of `constellation.replicate`. */
export interface ReplicateWish {
  readonly database: 'redis' | 'mongodb'
  /** How many copies must be there before a set is formed. */
  readonly copies: number
  readonly isDryRun: boolean
  /** The port of the Sentinel beside each Redis. */
  readonly sentinelPort: number
}

/** What an instance asks for. */
export interface RoleWish {
  /** Null if it asks for no role. */
  readonly database: Database | null
  readonly replicate: ReplicateWish | null
  /** What is wrong with its labels or tags. */
  readonly problems: readonly string[]
}

/** The readers of the labels, by the part after `constellation.`. @throws Error that ends a sentence about the label */
export const ROLE_LABELS = { role: readDatabase, replicate: readReplicate }

const known = new WeakMap<Wisher, RoleWish>()

/** Reads the labels or tags of an instance. One that is wrong asks for nothing. */
export function roleWishOf(service: Wisher): RoleWish {
  const wish = known.get(service) ?? readWish(wishesOf(service))
  known.set(service, wish)
  return wish
}

function readWish(wishes: ReadonlyMap<string, string>): RoleWish {
  const problems: string[] = []
  const read = <T>(label: string, reader: (value: string) => T): T | null => {
    const value = wishes.get(label)
    try {
      return value === undefined ? null : reader(value)
    } catch (error) {
      problems.push(`${label} ${messageOf(error)}`)
      return null
    }
  }
  const database = read('constellation.role', readDatabase)
  const replicate = read('constellation.replicate', readReplicate)
  if (database === null || replicate === null || database === replicate.database)
    return { database: database ?? replicate?.database ?? null, replicate, problems }
  const problem = `constellation.replicate says ${replicate.database}, but constellation.role says ${database}`
  return { database, replicate: null, problems: [problem] }
}

function readDatabase(value: string): Database {
  const database = DATABASES.find((each) => each === value.toLowerCase())
  if (database === undefined) throw new Error('must be redis, mongodb or postgresql')
  return database
}

/** The options are part of the value, so that a misspelt `dry-run` voids the whole label and nothing is formed. */
function readReplicate(value: string): ReplicateWish {
  const [database, ...options] = value.split(',').map((part) => part.trim().toLowerCase())
  const wrong = (): Error =>
    new Error(
      `must be mongodb or redis, perhaps followed by ",dry-run", ",copies=N" (1 to ${COPIES_MAX}) and, for redis, ",sentinel=PORT"`,
    )
  if (database !== 'redis' && database !== 'mongodb') throw wrong()
  let wish: ReplicateWish = { database, copies: 3, isDryRun: false, sentinelPort: 26379 }
  for (const option of options) {
    const [, name, digits] = /^(copies|sentinel)=([1-9]\d{0,4})$/.exec(option) ?? []
    const number = Number(digits)
    if (option === 'dry-run') wish = { ...wish, isDryRun: true }
    else if (name === 'copies' && number <= COPIES_MAX) wish = { ...wish, copies: number }
    else if (name === 'sentinel' && database === 'redis' && number <= 65_535)
      wish = { ...wish, sentinelPort: number }
    else throw wrong()
  }
  return wish
}

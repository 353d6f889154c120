import { type FileHandle, mkdir, open } from 'node:fs/promises'
import { join } from 'node:path'
import sortedBtree from 'sorted-btree'

const BTree = sortedBtree.default

type Operation = { type: 'put'; key: Uint8Array; value: Uint8Array } | { type: 'del'; key: Uint8Array }
interface Range {
  readonly gte: Uint8Array
  readonly lt?: Uint8Array
  readonly lte?: Uint8Array
  readonly limit?: number
}
type Change = readonly [key: string, value: string | null]

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')
const bytesOf = (text: string): Uint8Array => Buffer.from(text, 'latin1')

/** Takes the place of LevelDB, which would write to the real disk. Each batch is a line in a file of the simulated one. */
export class ClassicLevel {
  status: 'open' | 'closed' = 'closed'
  readonly #folder: string
  readonly #entries = new BTree<string, string>()
  #file: FileHandle | null = null

  constructor(folder: string) {
    this.#folder = folder
  }

  async open(): Promise<void> {
    await inWordsOfLevel(async () => {
      await mkdir(this.#folder, { recursive: true })
      // The product recognises a store by this name.
      const file = await open(join(this.#folder, 'CURRENT'), 'a+')
      const bytes = await file.readFile()
      for (const line of bytes.toString().split('\n').slice(0, -1)) this.#apply(JSON.parse(line))
      await file.sync()
      this.#file = file
      this.status = 'open'
    })
  }

  async close(): Promise<void> {
    this.status = 'closed'
    await this.#file?.close()
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const value = this.#entries.get(textOf(key))
    return value === undefined ? undefined : bytesOf(value)
  }

  batch(operations: readonly Operation[], { sync }: { readonly sync: boolean }): Promise<void> {
    return this.#write(
      operations.map((each) => [textOf(each.key), each.type === 'put' ? textOf(each.value) : null]),
      sync,
    )
  }

  clear(range: Range): Promise<void> {
    return this.#write(
      this.#within(range).map(([key]) => [key, null]),
      false,
    )
  }

  keys(range: Range): ReturnType<typeof iterator> {
    return iterator(this.#within(range).map(([key]) => key))
  }

  values(range: Range): ReturnType<typeof iterator> {
    return iterator(this.#within(range).map(([, value]) => value))
  }

  async approximateSize(gte: Uint8Array, lt: Uint8Array): Promise<number> {
    return this.#within({ gte, lt }).reduce((sum, [, value]) => sum + value.length, 0)
  }

  #within({ gte, lt, lte, limit }: Range): readonly [string, string][] {
    return this.#entries
      .getRange(textOf(gte), textOf((lt ?? lte) as Uint8Array), lt === undefined)
      .slice(0, limit)
  }

  async #write(changes: readonly Change[], sync: boolean): Promise<void> {
    if (changes.length === 0) return
    await inWordsOfLevel(async () => {
      await this.#file?.write(`${JSON.stringify(changes)}\n`)
      if (sync) await this.#file?.sync()
    })
    this.#apply(changes)
  }

  #apply(changes: readonly Change[]): void {
    for (const [key, value] of changes)
      value === null ? this.#entries.delete(key) : this.#entries.set(key, value)
  }
}

function iterator(texts: readonly string[]): AsyncIterable<Uint8Array> & { all(): Promise<Uint8Array[]> } {
  return {
    all: async () => texts.map(bytesOf),
    async *[Symbol.asyncIterator]() {
      yield* texts.map(bytesOf)
    },
  }
}

/** LevelDB passes on the text of the C library, and no code. */
function inWordsOfLevel(call: () => Promise<void>): Promise<void> {
  return call().catch((error: Error) => {
    throw new Error(
      `IO error: ${error.message.replace(/^\w+: (.)/, (_, first: string) => first.toUpperCase())}`,
    )
  })
}

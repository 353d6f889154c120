import { Script } from 'node:vm'

/** The chunk that the program begins with. */
export const MAIN_CHUNK = './main.js'

/** A piece of the program: the text of a `ChunkFunction` in plain ASCII, and what V8 compiled of it, if anything. */
export interface Chunk {
  readonly source: string
  readonly cache: Uint8Array | undefined
}

/** What a chunk gets from the CommonJS module that runs the program. */
interface Surroundings {
  /** Loads Node's own modules. */
  readonly require: (name: string) => unknown
  readonly filename: string
  readonly dirname: string
}

/** The parameters of a `ChunkFunction`, as `link.ts` writes them. */
export const CHUNK_PARAMETERS = '__load,__import,require,__filename,__dirname'

/** Runs the modules of a chunk and answers its exports. */
type ChunkFunction = (
  load: (name: string) => unknown,
  importLater: (name: string) => Promise<unknown>,
  require: Surroundings['require'],
  filename: string,
  dirname: string,
) => unknown

/** Compiles a chunk. If V8 rejects the cache, for example because it runs with other flags, that only takes longer. */
export function compileChunk(name: string, { source, cache }: Chunk): Script {
  return new Script(source, {
    filename: `constellation${name.slice(1)}`,
    ...(cache && { cachedData: cache }),
  })
}

/** Runs the program. `compile` is called once for each chunk, when it is first imported. */
export function runChunks(compile: (name: string) => Script, around: Surroundings): void {
  const loaded = new Map<string, unknown>()
  const load = (name: string): unknown => {
    // esbuild makes no cycles between chunks.
    if (!loaded.has(name)) loaded.set(name, name.startsWith('./') ? run(name) : builtin(name))
    return loaded.get(name)
  }
  const run = (name: string): unknown => {
    const chunk: ChunkFunction = compile(name).runInThisContext()
    return chunk(load, importLater, around.require, around.filename, around.dirname)
  }
  const builtin = (name: string): unknown => {
    const module = around.require(name)
    return { __proto__: module, default: module }
  }
  const importLater = (name: string): Promise<unknown> => Promise.resolve(name).then(load)
  load(MAIN_CHUNK)
}

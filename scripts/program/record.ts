import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { Script } from 'node:vm'
import { compileChunk, runChunks } from './chunks.ts'

/** The environment variables of the recorder. All are paths. */
interface RecorderEnvironment {
  /** The folder with the chunks of the program. */
  readonly RECORD_PROGRAM: string
  /** Folder for the compiled code of each chunk that was loaded, written when the program ends. */
  readonly RECORD_CACHE: string
  /** The native library of classic-level. */
  readonly RECORD_ADDON: string
}

/**
 * Runs the program like the executable would, and writes its compiled code at the end. That includes functions compiled at
 * their first call, which a cache made before the run would lack.
 */
function record({ RECORD_PROGRAM, RECORD_CACHE, RECORD_ADDON }: RecorderEnvironment): void {
  const scripts = new Map<string, Script>()
  const compile = (name: string): Script => {
    const source = readFileSync(join(RECORD_PROGRAM, name), 'latin1')
    const script = compileChunk(name, { source, cache: undefined })
    scripts.set(name, script)
    return script
  }
  const builtin = createRequire(import.meta.url)
  const embedded = { getRawAsset: () => new Uint8Array(readFileSync(RECORD_ADDON)).buffer }
  const require = (name: string): unknown => (name === 'node:sea' ? embedded : builtin(name))
  process.on('exit', () => {
    mkdirSync(RECORD_CACHE)
    for (const [name, script] of scripts) writeFileSync(join(RECORD_CACHE, name), script.createCachedData())
  })
  runChunks(compile, { require, filename: import.meta.filename, dirname: import.meta.dirname })
}

record(process.env as unknown as RecorderEnvironment)

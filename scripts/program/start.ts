import { getRawAsset } from 'node:sea'
import { ARCHIVE_ASSET, openArchive } from './archive.ts'
import { compileChunk, runChunks } from './chunks.ts'

// The main file of the executable. The link still leads to the running program after an upgrade has replaced the file.
const read = openArchive(Buffer.from(getRawAsset(ARCHIVE_ASSET)), '/proc/self/exe')
runChunks((name) => compileChunk(name, read(name)), { require, filename: __filename, dirname: __dirname })

// On a host with much memory V8 lets the heap grow to four times what lives before it collects. The flag waits until the program
// has loaded its modules, because V8 rejects all code caches once it is set.
const LOADED_MS = 3000
setTimeout(
  () => process.getBuiltinModule('node:v8').setFlagsFromString('--heap-growing-percent=50'),
  LOADED_MS,
).unref()

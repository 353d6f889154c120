import { getRawAsset } from 'node:sea'
import { ARCHIVE_ASSET, openArchive } from './archive.ts'
import { compileChunk, runChunks } from './chunks.ts'
import { holdLessMemory } from './memory.ts'

// The main file of the executable.
holdLessMemory(process.argv[2] === 'agent')
// The link still leads to the running program after an upgrade has replaced the file.
const read = openArchive(Buffer.from(getRawAsset(ARCHIVE_ASSET)), '/proc/self/exe')
runChunks((name) => compileChunk(name, read(name)), { require, filename: __filename, dirname: __dirname })

import { getRawAsset } from 'node:sea'
import { GUARD_ARGUMENT } from '../../providers/guard/invocation.ts'
import { LINK_ARGUMENT } from '../../providers/networks/invocation.ts'
import { POOLS_ARGUMENT } from '../../providers/pools/invocation.ts'
import { ARCHIVE_ASSET, openArchive } from './archive.ts'
import { compileChunk, runChunks } from './chunks.ts'
import { withoutBaselineAfter } from './heap.ts'
import { holdLessMemory } from './memory.ts'

// The main file of the executable.
const isDaemon = ['agent', GUARD_ARGUMENT, POOLS_ARGUMENT, LINK_ARGUMENT].includes(process.argv[2] ?? '')
holdLessMemory(isDaemon)
const loading = <T>(load: () => T): T => (isDaemon ? withoutBaselineAfter(load) : load())
// The link still leads to the running program after an upgrade has replaced the file.
const read = openArchive(Buffer.from(getRawAsset(ARCHIVE_ASSET)), '/proc/self/exe')
runChunks((name) => loading(() => compileChunk(name, read(name))), {
  require: (name) => loading(() => require(name)),
  filename: __filename,
  dirname: __dirname,
})

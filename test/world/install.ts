/* The seam. It must be loaded with `--import`, before the product, and `test/run.ts` does that for the files of this folder and those that import its `tap.ts`. */

import { syncBuiltinESMExports } from 'node:module'
import { replacePrograms } from './node/child-process.ts'
import { replaceDatagrams } from './node/dgram.ts'
import { replaceNames } from './node/dns.ts'
import { watchForEscapes } from './node/escapes.ts'
import { replaceExecutable } from './node/executable.ts'
import { replaceForeignCalls } from './node/ffi.ts'
import { replaceFiles } from './node/fs.ts'
import { adaptModules } from './node/loader.ts'
import { replaceSockets } from './node/net.ts'
import { replaceProcess } from './node/process.ts'
import { replaceRandomness } from './node/randomness.ts'
import { replaceSqlite } from './node/sqlite.ts'
import { replaceThreads } from './node/threads.ts'
import { replaceTime } from './node/time.ts'
import { replaceTls } from './node/tls.ts'
import { replaceCompression } from './node/zlib.ts'

// Texts with a local time must be the same on every machine.
process.env.TZ = 'UTC'
replaceTime()
replaceRandomness()
replaceProcess()
replaceFiles()
replaceSockets()
replaceDatagrams()
replaceNames()
replaceTls()
replacePrograms()
replaceExecutable()
replaceForeignCalls()
replaceSqlite()
replaceThreads()
replaceCompression()
watchForEscapes()
syncBuiltinESMExports()
adaptModules()

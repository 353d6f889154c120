/* `npx node test/promises/make.ts COMMIT` writes what that commit offers to test/fixtures/COMMIT-offered.json. */

import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { unpack } from '../real/upgrade/old-release.ts'
import { offeredBy } from './offered.ts'

const [commit] = process.argv.slice(2)
if (commit === undefined) throw new Error('usage: npx node test/promises/make.ts COMMIT')
using source = mkdtempDisposableSync(join(tmpdir(), 'constellation-old-'))
unpack(commit, source.path, 'ours')
const lines = Object.entries(await offeredBy(source.path)).map((entry) =>
  entry.map((each) => JSON.stringify(each)).join(':'),
)
writeFileSync(
  join(import.meta.dirname, `../fixtures/${commit}-offered.json`),
  `{\n${lines.sort().join(',\n')}\n}\n`,
)

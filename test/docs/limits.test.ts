import t from 'tap'
import { TRANSFER_BYTES_MAX } from '../../agent/findings/rules/settings.ts'
import { shareDescriptors } from '../../agent/process/descriptors.ts'
import { STATE_BYTES_MAX } from '../../consensus/feed/feed-copy.ts'
import { SNAPSHOT_BYTES_MAX } from '../../consensus/snapshots/snapshot-receiver.ts'
import { withLimits } from '../../scripts/reference/limits.ts'
import { loadConfig } from '../agent/tables.ts'
import { page, section } from './pages.ts'

const TEXT = page('docs/reference/limits.md')
const CONFIG = loadConfig({ file: null, flags: {}, env: {}, hostname: 'n1' })

t.test('figures are written in the units of the page, and its words stay', async (t) => {
  t.equal(
    withLimits('| Body of 1 request | 1 s to 2 min; 1,000, of 4 KiB in 2 parts | 413 |', {
      Body: [null, 90_000, 25_000, 8192],
    }),
    '| Body of 1 request | 1 s to 1.5 min; 25,000, of 8 KiB in 2 parts | 413 |',
  )
})

t.test('a value that has no place on the page is an error', async (t) => {
  const text = '| Keys | 1 |\n| Key size | 2 |'
  t.throws(() => withLimits(text, { Values: [1] }), /exactly one row/)
  t.throws(() => withLimits(text, { Key: [1] }), /exactly one row/)
  t.throws(() => withLimits(text, { Keys: [1, 2] }), /needs 2 figures/)
})

t.test('the limit of a Raft snapshot also holds for clients and for the finding', async (t) => {
  t.equal(STATE_BYTES_MAX, SNAPSHOT_BYTES_MAX)
  t.equal(TRANSFER_BYTES_MAX, SNAPSHOT_BYTES_MAX)
})

t.test('open files are shared as shown', async (t) => {
  const rows = [...section(TEXT, '### Open files').matchAll(/^\| \d.*/gm)].map(
    ([row]) => row.replaceAll(',', '').match(/\d+/g)?.map(Number) ?? [],
  )
  t.equal(rows.length, 4)
  for (const [files = 0, clients] of rows) t.equal(shareDescriptors(files, CONFIG.mesh).httpClients, clients)
})

t.test('the settings that are named exist', async (t) => {
  const settings = page('docs/reference/configuration.md')
  const named = [...TEXT.matchAll(/`([a-z_]+(?:\.[a-z_]+)+)`/g)].map(([code]) => code)
  t.ok(named.length > 15, 'the settings were read')
  for (const setting of named) t.ok(settings.includes(`| ${setting} |`), setting)
})

import { availableParallelism, loadavg, release, totalmem } from 'node:os'
import { clusterKeyOf, keyToText } from '../../../consensus/client.ts'
import { settingRows } from '../../cluster/settings/rows.ts'
import { redactedJson } from '../../telemetry/redact.ts'
import type { HttpContext } from '../collaborators.ts'
import { nodesJson } from './nodes.ts'
import { raftJson } from './raft.ts'
import { statusJson } from './status.ts'

/** Even with every character escaped, this fits into one frame of the mesh. */
const KEY_LIST_CHARS_MAX = 2_000_000

/** One file of a bug report, or one page of it. */
interface DebugPart {
  readonly text: string
  /** Number of the page before this one. */
  readonly earlier?: number
}

type Maker = (context: HttpContext, page: number | null) => DebugPart | Promise<DebugPart>

const json = (value: unknown): DebugPart => ({ text: redactedJson(value, 2) })

/** What a node tells about itself for a bug report. Secrets are removed here, so they never leave the node. */
export const DEBUG_PARTS: ReadonlyMap<string, Maker> = new Map<string, Maker>([
  ['config', config],
  ['status', status],
  ['services', services],
  ['findings', findings],
  ['metrics', async ({ metrics }) => ({ text: await metrics.metrics() })],
  ['log', log],
  ['keys', keys],
])

function config({ settings: { node } }: HttpContext): DebugPart {
  const rows = settingRows(node.own, node.record, node.running)
  const byName = (read: (row: (typeof rows)[number]) => unknown): object =>
    Object.fromEntries(rows.map((row) => [row.name, read(row)]))
  return json({
    values: byName(({ value }) => value),
    untilRestart: byName(({ untilRestart }) => untilRestart),
    notDefault: rows.flatMap(({ name, from }) => (from === 'default' ? [] : [`${name} (${from})`])),
  })
}

async function status(context: HttpContext): Promise<DebugPart> {
  return json({
    ...(await statusJson(context)),
    host: {
      time: new Date().toISOString(),
      system: `${process.platform} ${release()} ${process.arch}`,
      nodejs: process.version,
      cores: availableParallelism(),
      memoryBytes: totalmem(),
      load: loadavg(),
    },
    nodes: nodesJson(context),
    raft: raftJson(context),
    leases: context.leases.list(),
  })
}

/** Tags are left out as a whole: those for Traefik hold passwords. */
function services({ catalog, config }: HttpContext): DebugPart {
  return json(
    catalog
      .instancesOn(config.node.name)
      .map(({ service: { id, name, address, port, source, labels }, checks }) => ({
        id,
        name,
        address,
        port,
        source,
        labels,
        checks: checks.map(({ id, type, status, interval }) => ({ id, type, status, interval })),
      })),
  )
}

/** What a finding has seen may repeat the output of a check, so only its id is told. */
async function findings(context: HttpContext): Promise<DebugPart> {
  const { findings } = await context.findings.examine({ probe: false })
  return json(findings.map(({ id, severity, node, service }) => ({ id, severity, node, service })))
}

function log({ logFeed }: HttpContext, page: number | null): DebugPart {
  const number = page ?? logFeed?.recent.newest ?? 0
  const lines = logFeed?.recent.page(number) ?? null
  if (lines === null) return { text: '' }
  const text = lines.map((line) => redactedJson(JSON.parse(line))).join('')
  return number > 0 ? { text, earlier: number - 1 } : { text }
}

/** The cluster's own keys are left out, because some are named by the id of a session. */
async function keys({ consensus }: HttpContext): Promise<DebugPart> {
  const { view } = await consensus.read('stale')
  let text = 'BYTES\tKEY\n'
  for (const { key, value } of view.kvList('')) {
    if (text.length > KEY_LIST_CHARS_MAX)
      return { text: `${text}(cut; the store has ${view.size.keys} keys)\n` }
    if (clusterKeyOf(key) === undefined) text += `${value.length}\t${JSON.stringify(keyToText(key))}\n`
  }
  return { text }
}

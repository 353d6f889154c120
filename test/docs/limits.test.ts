import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { shareDescriptors } from '../../agent/process/descriptors.ts'
import { LIMITS } from '../../discovery/catalog/limits.ts'
import { EVENT_LIMITS } from '../../discovery/events/types.ts'
import { loadConfig } from '../agent/tables.ts'
import { page, ROOT, section } from './pages.ts'

const TEXT = page('docs/reference/limits.md')
const CONFIG = loadConfig({ file: null, flags: {}, env: {}, hostname: 'n1' })
const UNITS: Readonly<Record<string, number>> = {
  KiB: 2 ** 10,
  Mi: 2 ** 20,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  s: 1000,
  min: 60_000,
  h: 3_600_000,
}

/** The numbers of a text, sizes in bytes and times in milliseconds. */
function numbers(text: string): readonly number[] {
  return [...text.matchAll(/(\d[\d,]*)(?: ([A-Za-z]+))?/g)].map(
    ([, digits = '', unit = '']) => Number(digits.replaceAll(',', '')) * (UNITS[unit] ?? 1),
  )
}

/** The values of constants or fields in a file or below a folder. Most bounds are private to their module, so they are read as text. */
function source(place: string, ...names: readonly string[]): readonly number[] {
  const files = place.includes('.ts')
    ? [place]
    : readdirSync(join(ROOT, place), { recursive: true, encoding: 'utf8' })
        .filter((file) => /\.tsx?$/.test(file))
        .map((file) => join(place, file))
  const text = files.map(page).join('\n')
  return names.map((name) => {
    const found = [...text.matchAll(new RegExp(`\\b${name}(?: =|:) (\\d[\\d_ *<]*)`, 'g'))]
    if (found.length !== 1) throw new Error(`${place} has ${found.length} values of ${name}`)
    return runInNewContext(found[0]?.[1] ?? '') as number
  })
}

/** The numbers that the limit of a row must show, by the beginning of the row. */
const ROWS: Readonly<Record<string, readonly number[]>> = {
  'Members of a cluster': source('discovery/membership', 'membersMax'),
  Voters: [CONFIG.cluster.voters, ...source('consensus/members', 'VOTERS_MAX')],
  Learners: [CONFIG.cluster.learners],
  'Clients that one member': source('consensus/feed', 'followersMax'),
  'Permanent connections': [CONFIG.mesh.connectionsMax],
  'Connections on demand': [CONFIG.mesh.onDemandMax],
  'Keys in the keyring': source('discovery', 'RING_KEYS_MAX'),
  'Uses of an invitation': source('agent/cluster/joining', 'USES_MAX'),
  'Hosts that all open': source('agent/cluster/joining', 'SLOTS_MAX'),
  'Cluster settings': source('agent/cluster/settings', 'RECORD_BYTES_MAX'),
  'Departed nodes': source('discovery/catalog', 'TOMBSTONES_MAX', 'TOMBSTONE_KEPT_MS'),
  'Value of a key': [CONFIG.kv.valueBytesMax],
  'Keys in the store': [CONFIG.kv.keysMax],
  'Size of the store': [CONFIG.kv.storeBytesMax],
  'Raft snapshot': [
    ...source('consensus', 'SNAPSHOT_BYTES_MAX', 'STATE_BYTES_MAX'),
    ...source('agent/findings', 'TRANSFER_BYTES_MAX'),
  ],
  'TTL of a key': source('agent/http/consul/store/kv.ts', 'TTL_MAX_MS'),
  'TTL of a session': source('agent/http/consul/store/session-definition.ts', 'TTL_MAX_MS'),
  'Lock delay': source('agent/http', 'LOCK_DELAY_MAX_MS'),
  'Operations of a transaction': source('agent/http', 'OPERATIONS_MAX'),
  'Results of a transaction': source('consensus/state', 'RESULT_BYTES_MAX', 'READ_BYTES_MAX'),
  'Keys that `get-tree`': source('consensus/state', 'TREE_KEYS_MAX'),
  'Changes kept': source('consensus/state', 'CHANGES_MAX', 'CHANGES_BYTES_MAX'),
  'Snapshot to restore': [
    ...source('consensus/state', 'RESTORE_BYTES_MAX'),
    ...source('agent/cluster/snapshot', 'ARCHIVE_BYTES_MAX'),
  ],
  '`constellation kv export`': source('agent/cli', 'EXPORT_BYTES_MAX'),
  'Services and checks of a node': [LIMITS.recordBytes],
  'Services of a node': [LIMITS.services],
  'Checks of a node': [LIMITS.checks],
  'Body of a registration': source('agent/http', 'REGISTRATION_BYTES_MAX'),
  'Name of a service': [LIMITS.nameChars, LIMITS.idChars],
  'Tags of an instance': [LIMITS.tags, LIMITS.tagChars],
  'Meta of an instance': [LIMITS.metaPairs, LIMITS.metaKeyChars, LIMITS.metaValueChars],
  'Labels of an instance': [LIMITS.labels, LIMITS.labelKeyChars, LIMITS.labelValueChars],
  'Output of a check': source('discovery/health', 'OUTPUT_CHARS_MAX'),
  'Interval of a check': source('discovery/health', 'INTERVAL_MS_MIN'),
  Redirects: source('discovery/health', 'REDIRECTS_MAX'),
  'HTTP redirects': source('providers/sources/origins/http', 'REDIRECTS_MAX'),
  'Downloads from S3': source('providers/sources/origins/s3', 'DOWNLOADS_AT_ONCE'),
  'Named networks': source('agent', 'NETWORKS_MAX'),
  'Container restarts': source('providers/docker', 'RESTARTS_MAX'),
  'Free space that the copies': source('providers/sources/store', 'RESERVE_BYTES'),
  'Transfers of more than': source('providers/sources/transfer', 'BULK_MAX', 'BULK_PER_SOURCE_MAX'),
  'Hosts that a host gives': source('providers/sources/transfer', 'SOCKETS_MAX'),
  'Hosts that one attempt': source('providers/sources/store/source-copy.ts', 'HOSTS_MAX'),
  'A transfer of a source': source('providers/sources/transfer', 'STALL_MS'),
  'Files of a source': source('providers/sources/manifest.ts', 'ENTRIES_MAX'),
  'Folders of a source': source('providers/sources', 'FOLDERS_MAX'),
  'Removals of sources': source('providers/sources/records.ts', 'REMOVALS_MAX'),
  'Service file |': source('providers/service-files', 'FILE_BYTES_MAX'),
  'Service files in': source('providers/service-files', 'FILES_MAX'),
  'Compose file': source('agent/features/compose', 'FILE_BYTES_MAX'),
  'What variables add': source('providers/compose', 'GROWTH_MAX'),
  YAML: source('providers/service-files', 'DEPTH_MAX', 'REPEATED_VALUES_MAX', 'REPEATED_CHARS_MAX'),
  'Path and headers': source('agent/http', 'HEADER_BYTES_MAX'),
  'Any body': source('agent/http', 'DEFAULT_BODY_LIMIT_BYTES'),
  'Time to send': source('agent/http', 'requestTimeoutMs', 'headersTimeoutMs'),
  'Connections to a node': source('agent/process', 'HTTP_CLIENTS_MAX'),
  'Idle connection': source('agent/http', 'keepAliveTimeoutMs'),
  'Blocking queries': source('agent/http', 'parkedMax'),
  '`wait`': source('agent/http', 'MAX_WAIT_MS'),
  'Bodies that clients': source('agent/http', 'transferBytesMax'),
  'Large answers': source('agent/http', 'transferBytesMax'),
  'Time in which a client': source('agent/http', 'stalledMsMax'),
  'Filter expression': source('agent/http/filter/expression.ts', 'chars', 'comparisons', 'regexChars'),
  'Elements that a nested': source('agent/http/filter/expression.ts', 'nestedElements'),
  'Requests of one token': source('agent/security/limits', 'DEFAULT_PER_SECOND'),
  'Failed logins': source(
    'agent/security/limits',
    'FAILED_LOGINS: Rate = { perSecond',
    'FAILED_LOGINS.*burst',
  ),
  'Tokens, policies': source('agent/security/access', 'token', 'policy', 'role'),
  'Policies of a token': source('agent/http/access', 'LINKS_MAX'),
  'Audit lines that wait': source('agent/security/audit', 'WAITING_CHARS_MAX'),
  'Path in an audit line': source('agent/security/audit', 'PATH_CHARS_MAX'),
  'Audit lines in one': source('agent/security/audit', 'LINES_MAX'),
  'DNS answer over UDP': source('discovery/dns', 'UDP_BYTES'),
  'Addresses on which DNS': source('discovery/dns', 'ADDRESSES_MAX'),
  'Names of services in': source('providers/public-dns', 'SERVICE_NAMES_MAX', 'NAMES_PER_NODE_MAX'),
  'Addresses of a public name': source('providers/public-dns', 'ADDRESSES_MAX'),
  'Zone read from Cloudflare': source('providers/public-dns', 'RECORDS_MAX'),
  'Zone read by transfer': source('providers/public-dns', 'TRANSFER_BYTES_MAX'),
  'Rule of a Traefik router': source('providers/traefik/rules', 'CHARS_MAX', 'DEPTH_MAX'),
  'Services whose routes': source('agent/features/traefik', 'SERVICES_MAX'),
  'Floating addresses': source('agent/features/load-balancer', 'ITEMS_MAX'),
  'Payload of a user event': [EVENT_LIMITS.payloadBytes],
  'Name of a user event': [EVENT_LIMITS.nameChars, EVENT_LIMITS.filterChars],
  'User events kept': [EVENT_LIMITS.kept],
  'Cluster events kept': source('agent/telemetry', 'EVENTS_KEPT'),
  'Timeline of a node': source('agent/telemetry/timeline', 'KEPT_MS', 'services', 'events', 'cluster'),
  'Holders in the history': source('consensus/leases', 'HISTORY_MAX'),
  'Notifications that wait': source('providers/notify', 'WAITING_MAX'),
  'Certificates in the cluster': source(
    'providers/certificates/import',
    'CERTIFICATES_MAX',
    'CHAIN_BYTES_MAX',
  ),
  'Input of `certificates': source(
    'providers/certificates/import',
    'FILES_MAX',
    'INPUT_BYTES_MAX',
    'FILE_BYTES_MAX',
  ),
  'Sent and failed': source('providers/notify', 'KEPT_MAX'),
  'Events that wait': source('providers/notify', 'BUFFERED_MAX'),
  'Spans that wait': source('agent/telemetry', 'QUEUED_MAX'),
  'Writes that a node traces': source('agent/telemetry', 'NOTES_MAX'),
  'Services named in': source('agent/telemetry', 'NAMED_MAX'),
  'Containers of a host': source('agent/ui', 'CONTAINERS_MAX'),
  'Names in a folder': source('agent/ui', 'LEVEL_ENTRIES_MAX'),
}

t.test('the limits are those of the code', async (t) => {
  for (const [beginning, values] of Object.entries(ROWS)) {
    const rows = TEXT.split('\n').filter((line) => line.startsWith(`| ${beginning}`))
    t.equal(rows.length, 1, `one row begins with ${beginning}`)
    const shown = numbers(rows[0]?.split('|')[2] ?? '')
    for (const value of values) t.ok(shown.includes(value), `${beginning}: ${value}`)
  }
})

t.test('open files are shared as shown', async (t) => {
  const rows = [...section(TEXT, '### Open files').matchAll(/^\| \d.*/gm)].map(([row]) => numbers(row))
  t.equal(rows.length, 4)
  for (const [files = 0, clients] of rows) t.equal(shareDescriptors(files, CONFIG.mesh).httpClients, clients)
})

t.test('the settings that are named exist', async (t) => {
  const settings = page('docs/reference/configuration.md')
  const named = [...TEXT.matchAll(/`([a-z_]+(?:\.[a-z_]+)+)`/g)].map(([code]) => code)
  t.ok(named.length > 15, 'the settings were read')
  for (const setting of named) t.ok(settings.includes(`| ${setting} |`), setting)
})

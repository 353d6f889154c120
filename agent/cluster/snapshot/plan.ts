import {
  AUTOPILOT_KEY,
  CATALOG_PREFIX,
  DNS_PREFIX,
  type EtcdStatus,
  FEATURE_PREFIX,
  type KeyRecord,
  needsFullRestore,
  RESTORE_BYTES_MAX,
  REVOKED_PREFIX,
  recordBytes,
  SOURCES_PREFIX,
} from '../../../consensus/client.ts'
import type { RingStore } from '../../../discovery/keyring/ring-store.ts'
import { counted } from '../../../runtime/words.ts'
import {
  BACKUP_POLICIES_PREFIX,
  PROJECTS_PREFIX,
  SECRET_NAMES_PREFIX,
  SECRETS_PREFIX,
} from '../../security/secrets/names.ts'
import { decideAuthority } from '../../security/tls/restore.ts'
import type { ClusterLevel } from '../levels/cluster-level.ts'
import { LEVEL } from '../levels/table.ts'
import { decodeRecord } from '../settings/record.ts'
import { decideSettings } from '../settings/restore.ts'
import { decideAccess } from './access.ts'
import type { Archive } from './archive.ts'
import type { Contents, RestorePart } from './contents.ts'
import { areSame, type PartDecision, type PartOutcome, type RestoreTarget } from './decision.ts'
import { RestoreRefusal } from './errors.ts'
import { decidePolicies, needsOfPolicies } from './policies.ts'
import { decideProjects, sealedNamesIn } from './projects.ts'
import { decideSecrets, readableIn } from './secrets.ts'
import { decideSources, secretsOfSources } from './sources.ts'

/** Locks, the agents' own keys and writes through several nodes at once take a store beyond its bound. */
const OVERFULL_SHARE = 1.25
/** etcd stores the keys in the log and again in a snapshot, each time with overhead. */
const ETCD_ROOM_SHARE = 3
const BOUND = 'kv.store_bytes_max'
const NOT_IN_OLD_ARCHIVES: readonly RestorePart[] = ['ttl-keys', 'revoked', 'autopilot']
const LISTED_IF_ANY: readonly RestorePart[] = ['features', 'projects', 'backups', 'sources', 'secrets']
/** What features keep, but a restore weighs as parts of their own. */
const APART = [SECRETS_PREFIX, SECRET_NAMES_PREFIX, PROJECTS_PREFIX, BACKUP_POLICIES_PREFIX, SOURCES_PREFIX]
const NEVER_SAVED = [
  'sessions and locks',
  'leases',
  'cordons',
  'invitations',
  'the reboot lock',
  'queued notifications',
  'cluster keys',
  'the services, checks and files of each host',
]

/** A node that applies the log, or may come back to do so. */
export interface ReplicaNode {
  readonly id: string
  readonly name: string
}

/** What a plan needs to know about the cluster beside its keys. */
export interface RestoreContext {
  readonly ring: Pick<RingStore, 'ring' | 'keys'>
  readonly levels: Pick<ClusterLevel, 'refusal'>
  nodes(): readonly ReplicaNode[]
  /** `kv.store_bytes_max` as it is now. */
  storeBytesMax(): number
}

/** What came back, and what did not. */
export interface RestoreReport {
  readonly parts: readonly ({ readonly part: RestorePart } & Pick<PartOutcome, 'outcome' | 'detail'>)[]
  readonly neverSaved: readonly string[]
  /** What the operator must do now. An agent of 0.2.0 sends none. */
  readonly warnings?: readonly string[]
}

interface Plan {
  readonly report: RestoreReport
  /** The keys to write beside those that are streamed. */
  readonly records: readonly KeyRecord[]
  /** It needs the full restore, which 0.1.0 cannot apply. */
  readonly isFull: boolean
  /** What every member must understand. */
  readonly level: number
}

/** Decides what becomes of each part of a snapshot. @throws RestoreRefusal with everything that stands in the way */
export function planRestore(
  archive: Archive,
  contents: Contents,
  target: RestoreTarget,
  around: RestoreContext,
): Plan {
  const refusals: string[] = []
  const verdicts: (PartOutcome & { readonly part: RestorePart })[] = []
  for (const [part, decision] of Object.entries(decide(contents, target, around)) as [
    RestorePart,
    PartDecision,
  ][]) {
    if ('refusal' in decision) refusals.push(decision.refusal)
    else if (archive.isFull || !NOT_IN_OLD_ARCHIVES.includes(part)) verdicts.push({ part, ...decision })
    else
      verdicts.push({ part, ...decision, detail: 'release 0.1.0 made this snapshot and did not save that' })
  }
  const records = verdicts.flatMap((verdict) => verdict.records)
  const bytes = records.reduce((sum, each) => sum + recordBytes(each), contents.bytes - contents.heldBytes)
  const settings = decodeRecord(
    target.choices.settings === 'keep' ? undefined : contents.records('settings')[0]?.value,
  )
  const bound = Math.max(
    around.storeBytesMax(),
    Number(settings?.[BOUND]?.value) || 0,
    target.view.size.bytes,
  )
  if (bytes > restorableBytes(bound)) refusals.push(tooLargeFor(bytes))
  const isFull =
    bytes > RESTORE_BYTES_MAX ||
    contents.count('ttl-keys') > 0 ||
    records.some((each) => needsFullRestore(each, target.view))
  const level = Math.max(archive.meta.level ?? 0, contents.level, isFull ? LEVEL.features : 0)
  const older = around.levels.refusal(level)
  if (older !== null) refusals.push(older)
  if (refusals.length > 0) throw new RestoreRefusal(refusals)
  const parts = verdicts
    .filter(({ part, detail }) => !LISTED_IF_ANY.includes(part) || detail !== '')
    .map(({ part, outcome, detail }) => ({ part, outcome, detail }))
  const warnings = verdicts.flatMap((verdict) => verdict.warnings ?? [])
  return { records, isFull, level, report: { parts, neverSaved: NEVER_SAVED, warnings } }
}

/** How many bytes may be restored into a store with this bound. */
export function restorableBytes(storeBytesMax: number): number {
  return Math.max(storeBytesMax * OVERFULL_SHARE, RESTORE_BYTES_MAX)
}

/** The refusal of a snapshot of so many bytes. */
export function tooLargeFor(bytes: number): string {
  return `the snapshot is larger than this store may be; if every host has the memory, run \`constellation settings set ${BOUND} ${bytes}\` first`
}

/** A full etcd takes no writes from anybody, so a restore must not be what fills it. @throws RestoreRefusal */
export function requireRoomIn(etcd: EtcdStatus | undefined, contents: Contents): void {
  const needed = ETCD_ROOM_SHARE * contents.bytes
  // A store above the assumed quota has a larger one.
  const tight = etcd?.endpoints.find(({ bytes, bytesMax }) => bytes < bytesMax && bytes + needed > bytesMax)
  if (tight === undefined) return
  throw new RestoreRefusal([
    `etcd at ${tight.url} has no room for ${needed} more bytes; compact and defragment it, or raise its --quota-backend-bytes`,
  ])
}

function decide(
  contents: Contents,
  target: RestoreTarget,
  around: RestoreContext,
): Record<RestorePart, PartDecision> {
  const whole = (part: RestorePart, noun: string, remark = ''): PartOutcome => {
    const count = contents.count(part)
    if (count === 0 && part !== 'keys') return { outcome: 'absent', detail: '', records: [] }
    return { outcome: 'restored', detail: counted(count, noun) + remark, records: contents.records(part) }
  }
  const replacing = (part: RestorePart, noun: string, prefix: string): PartOutcome => {
    const present = contents.count(part) === 0 ? target.view.kvList(prefix) : []
    const gone = present.filter(({ key }) => !APART.some((each) => key.startsWith(each))).length
    return {
      ...whole(part, noun),
      ...(gone > 0 && { detail: `dropped: ${counted(gone, noun)} of this cluster` }),
    }
  }
  return {
    keys: whole('keys', 'key'),
    'ttl-keys': whole('ttl-keys', 'key', '; each TTL begins again'),
    declared: replacing('declared', 'external registration', CATALOG_PREFIX),
    routes: whole('routes', 'service', ' remembered for Traefik'),
    settings: decideSettings(contents.records('settings'), target),
    access: decideAccess(contents.records('access'), target),
    'tls-root': decideAuthority(contents.records('tls-root'), target, around.ring),
    revoked: decideRevoked(whole('revoked', 'host'), target, around.nodes()),
    autopilot: decideAutopilot(whole('autopilot', 'configuration'), target),
    'public-dns': decideZones(replacing('public-dns', 'zone', DNS_PREFIX), target),
    features: replacing('features', 'key', FEATURE_PREFIX),
    ...decideSealed(contents, target, around),
  }
}

/** Projects, backup policies and sources name sealed values, so what becomes of each depends on the others. */
function decideSealed(
  contents: Contents,
  target: RestoreTarget,
  { ring }: RestoreContext,
): Record<'projects' | 'backups' | 'sources' | 'secrets', PartDecision> {
  const [savedProjects, savedSources] = [contents.records('projects'), contents.records('sources')]
  const ofPolicies = needsOfPolicies(contents.records('backups'), target)
  const needs = {
    sealedNames: [...sealedNamesIn(savedProjects), ...ofPolicies.sealedNames],
    secrets: [...secretsOfSources(savedSources), ...ofPolicies.secrets],
  }
  const secrets = decideSecrets(contents.records('secrets'), target, ring, needs)
  const readable = readableIn('refusal' in secrets ? [] : secrets.records, ring)
  const { keptSources, ...projects } = decideProjects(savedProjects, target, readable)
  const backups = decidePolicies(contents.records('backups'), target, readable)
  return { projects, backups, sources: decideSources(savedSources, target, keptSources, readable), secrets }
}

/** A revocation cannot be undone and may cost the quorum, so only `constellation revoke` puts a member out. */
function decideRevoked(
  saved: PartOutcome,
  { view }: RestoreTarget,
  nodes: readonly ReplicaNode[],
): PartDecision {
  const added = new Set(saved.records.map(({ key }) => key).filter((key) => view.kvGet(key) === undefined))
  const names = nodes.filter(({ id }) => added.has(REVOKED_PREFIX + id)).map(({ name }) => name)
  if (names.length === 0) return saved
  return {
    refusal: `the snapshot revokes members of this cluster: ${names.join(', ')}; put them out with \`constellation revoke\` first`,
  }
}

function decideAutopilot(saved: PartOutcome, { view }: RestoreTarget): PartDecision {
  const present = view.kvGet(AUTOPILOT_KEY)
  if (present === undefined || saved.outcome === 'absent' || areSame([present], saved.records)) return saved
  return { outcome: 'kept', detail: 'this cluster has a configuration of its own', records: [] }
}

/** The other cluster may still run, and two must not write one zone. */
function decideZones(saved: PartOutcome, { view, isOwn }: RestoreTarget): PartDecision {
  if (isOwn) return saved
  const records = view.kvList(DNS_PREFIX)
  if (saved.outcome === 'absent') return { ...saved, detail: '', records }
  const detail = `the names in ${saved.detail} stay the old cluster's until \`constellation dns apply\` and \`dns adopt\``
  return { outcome: 'kept', detail, records }
}

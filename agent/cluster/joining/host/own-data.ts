import { existsSync, globSync } from 'node:fs'
import { cp, lstat, mkdtemp, readFile, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { parseLike } from '../../../../consensus/records/json.ts'
import { ServicesFile } from '../../../../discovery/catalog/services-file.ts'
import { abridged } from '../../../../runtime/text.ts'
import { counted } from '../../../../runtime/words.ts'
import { readCopies } from '../../../security/secrets/copies-file.ts'
import { type NamedPeer, readPeerNames } from '../../peer-names/peer-names.ts'
import { readHoldings } from '../../stored-log.ts'
import { refusal } from '../errors.ts'
import { clusterTag } from '../token.ts'

const COPY_PREFIX = 'constellation-log-'
const COPY_ATTEMPTS = 3
const NAMED_MAX = 10
const PROJECTS_PREFIX = 'projects/projects/'

/** What a data directory holds. */
export interface OwnData {
  readonly clusterId: string | null
  /** The tag of its cluster; null without one. */
  readonly cluster: string | null
  /** The node whose data it is; null unless that is in the Raft group. */
  readonly member: NamedPeer | null
  /** Names of the other members. */
  readonly others: readonly string[]
  /** Keys and declarations that users wrote. */
  readonly keys: number
  /** Whether the log has anything that a user has asked for, which includes tokens, settings and projects. */
  readonly isUsed: boolean
  /** Names of the projects that have not been removed. */
  readonly projects: readonly string[]
  /** Services registered through the API. Those of Docker and of files come back by themselves. */
  readonly services: number
  /** Private keys of certificates and ACME accounts. */
  readonly secrets: number
}

/** Looks into a data directory, whether its agent runs or not, and changes nothing there. @throws JoinError, CatalogError */
export async function inspect(dataDir: string): Promise<OwnData> {
  const stored = await readLog(dataDir)
  const { services } = await new ServicesFile({ dataDir }, { log: pino({ enabled: false }) }).load()
  const names = await readPeerNames(dataDir).catch(() => null)
  // A client keeps no log, but it remembers the names of the Raft group.
  const ids = stored?.nodes.length === 0 ? [...(names?.keys() ?? ['unknown members'])] : (stored?.nodes ?? [])
  const secrets = await readCopies(dataDir).catch(() => null)
  return {
    clusterId: stored?.clusterId ?? null,
    cluster: stored === null ? null : clusterTag(stored.clusterId),
    member: names?.get(stored?.nodeId ?? '') ?? null,
    others: ids
      .filter((id) => id !== stored?.nodeId)
      .map((id) => names?.get(id)?.name ?? id)
      .sort(),
    keys: stored?.userKeys ?? 0,
    isUsed: stored?.isUsed ?? false,
    projects: projectsIn(stored?.featureRecords ?? new Map()),
    services: services.filter(({ source }) => source === undefined).length,
    secrets: secrets?.size ?? 0,
  }
}

/** The core imports no feature, so it reads only the fields that every release has written. */
function projectsIn(records: ReadonlyMap<string, Uint8Array>): readonly string[] {
  const names = [...records].flatMap(([key, value]) => {
    const record = key.startsWith(PROJECTS_PREFIX) ? parseLike({ name: '', wanted: '' }, value) : null
    if (record === null || record.wanted.startsWith('removed')) return []
    return 'partOf' in record ? String(record.partOf) : record.name
  })
  return [...new Set(names)]
}

/** @throws JoinError if joining another cluster would leave members or data behind */
export function checkDispensable(
  { others, keys, projects, services, secrets }: OwnData,
  dataDir: string,
  discardOwn: boolean,
): void {
  if (others.length > 0) {
    throw refusal(
      `this host belongs to another cluster, with ${abridged(others, NAMED_MAX)}. If the inviting cluster was recovered from that one, --replace is enough. Else take the host out first: stop its agent, run "sudo constellation forget NODE" on one of them, and move ${dataDir} away`,
    )
  }
  if (discardOwn || keys + projects.length + services + secrets === 0) return
  if (projects.length > 0)
    throw refusal(
      `this host is a cluster of its own with the projects ${abridged(projects, NAMED_MAX)}. Their containers and data would stay here, without their secrets, updates and backups, and the other cluster may have projects of the same names. Back them up, save the rest with "constellation snapshot save FILE", then repeat this with --discard-own`,
    )
  if (secrets > 0)
    throw refusal(
      `this host is a cluster of its own with certificates, ${counted(keys, 'key')} and ${counted(services, 'registered service')}, which would stay behind. Save them with "constellation certificates export" and "constellation kv export", then repeat this with --discard-own`,
    )
  throw refusal(
    `this host is a cluster of its own with ${counted(keys, 'key')} and ${counted(services, 'registered service')}, which would stay behind. Save the keys with "constellation kv export > keys.json", then repeat this with --discard-own`,
  )
}

/** Whether an agent has the data directory open. Linux lists the lock of its store; elsewhere only its mesh port tells. */
export async function isInUse(dataDir: string): Promise<boolean> {
  const lock = await stat(join(dataDir, 'raft', 'LOCK'), { bigint: true }).catch(() => null)
  if (lock === null) return false
  const locks = await readFile('/proc/locks', 'utf8').catch(() => '')
  return new RegExp(`POSIX +ADVISORY +WRITE .*:${lock.ino} 0 EOF`).test(locks)
}

/** Reads a copy, because a running agent locks its store, and opening a store as root leaves files that the agent cannot read. */
async function readLog(dataDir: string): Promise<Awaited<ReturnType<typeof readHoldings>>> {
  await removeLeftCopies()
  if (!existsSync(join(dataDir, 'raft', 'CURRENT'))) return null
  for (let attempt = 1; ; attempt++) {
    const copy = await mkdtemp(join(tmpdir(), `${COPY_PREFIX}${process.pid}-`))
    try {
      await cp(join(dataDir, 'raft'), join(copy, 'raft'), { recursive: true, dereference: true })
      return await readHoldings(copy)
    } catch (error) {
      // A running agent may have compacted its store during the copy.
      if (attempt < COPY_ATTEMPTS) continue
      throw refusal(
        `cannot tell what ${dataDir} holds (${(error as Error).message}). Stop the agent and repeat this, or move that folder away`,
      )
    } finally {
      await rm(copy, { recursive: true, force: true })
    }
  }
}

/** A command that was killed has left its copy, with every value in it. */
async function removeLeftCopies(): Promise<void> {
  if (!existsSync('/proc/self')) return
  for (const name of globSync(`${COPY_PREFIX}[0-9]*-??????`, { cwd: tmpdir() })) {
    const path = join(tmpdir(), name)
    const isOurs = (await lstat(path).catch(() => null))?.uid === process.getuid?.()
    const pid = Number.parseInt(name.slice(COPY_PREFIX.length), 10)
    if (isOurs && !existsSync(`/proc/${pid}`)) await rm(path, { recursive: true, force: true })
  }
}

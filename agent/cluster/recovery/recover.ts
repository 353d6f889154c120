/*
 * Recovery from the loss of a majority: `constellation raft recover` makes a new cluster of the data of one survivor, whose agent
 * is stopped. `inspectSurvivor` shows what the data holds and who else may still be alive. `recoverSurvivor` copies the log aside
 * and rewrites it with the survivor as the only voter and a new cluster id (`consensus/members/recovery.ts`). Once the agent runs
 * and leads, it deletes the copy (`recovery-backup.ts`). Nodes of the old cluster that come back yield
 * (`foreign-cluster.ts`).
 */

import { randomBytes } from 'node:crypto'
import { cp, readdir, readFile, rename, rm, stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { ConsensusError } from '../../../consensus/errors.ts'
import { syncPath } from '../../../runtime/atomic-file.ts'
import { readStoredCluster, recoverStoredCluster, type StoredCluster } from '../stored-log.ts'
import { knock } from './knock.ts'
import { BACKUP_FOLDER } from './recovery-backup.ts'

const ADDRESSES_MAX = 64

/** What `raft recover` found in a data directory. */
export interface RecoveryFinding extends StoredCluster {
  readonly dataDir: string
  /** Addresses of other members that accept connections now. */
  readonly answering: readonly string[]
}

/** What `raft recover --confirm` did. */
export interface RecoveryDone extends RecoveryFinding {
  readonly recovered: Awaited<ReturnType<typeof recoverStoredCluster>>
  readonly backup: string
}

function refuse(why: string): ConsensusError {
  return new ConsensusError('CST_RECOVERY_REFUSED', why)
}

/** Reads the data directory of a stopped survivor and changes nothing. @throws ConsensusError with a sentence for the operator */
export async function inspectSurvivor(dataDir: string): Promise<RecoveryFinding> {
  const path = resolve(dataDir)
  await checkFolder(path)
  const { lost, ...survivor } = await readStoredCluster(path)
  return { ...survivor, dataDir: path, lost, answering: await answering(path) }
}

/**
 * Makes a new cluster of the data of the survivor. `clusterId`: the cluster that the operator confirmed. `force`: do it even if
 * other members answer. @throws ConsensusError with a sentence for the operator; the data is then as before.
 */
export async function recoverSurvivor(
  dataDir: string,
  options: { readonly clusterId: string; readonly force: boolean },
): Promise<RecoveryDone> {
  const finding = await inspectSurvivor(dataDir)
  const { dataDir: path, clusterId, answering } = finding
  if (options.clusterId !== clusterId)
    throw refuse(`the data in ${path} is of cluster ${clusterId}, not ${options.clusterId}`)
  if (answering.length > 0 && !options.force) {
    throw refuse(
      `other members answer at ${answering.join(', ')}: if they are of this cluster, stop them first or let them form a ` +
        'quorum again; if they are not, repeat this with --force',
    )
  }
  const backup = join(path, BACKUP_FOLDER)
  await copyAside(join(path, 'raft'), backup)
  try {
    const random = randomBytes(4).toString('hex')
    const recovered = await recoverStoredCluster(path, finding, random)
    return { ...finding, recovered, backup }
  } catch (error) {
    await rm(backup, { recursive: true, force: true })
    throw error
  }
}

/** Refuses what is not a data directory. Opening a store there would create one. */
async function checkFolder(path: string): Promise<void> {
  const found = await stat(join(path, 'raft', 'CURRENT')).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return null
    throw refuse(`cannot look into ${path}: ${error.message}`)
  })
  if (found === null) throw refuse(`${path} is not the data directory of an agent: there is no log in it`)
  const uid = process.getuid?.()
  if (uid !== undefined && uid !== found.uid) {
    throw refuse(
      `${path} belongs to the user with id ${found.uid}: run this as that user, or its agent could not open what this ` +
        'writes, for example with "sudo -u constellation"',
    )
  }
  if ((await readdir(path)).includes(BACKUP_FOLDER)) {
    throw refuse(
      `${path} was recovered already and its agent has not led since: start it, or put ${BACKUP_FOLDER} back in the place of raft`,
    )
  }
}

/** Copies a folder so that the copy is complete or does not exist. */
async function copyAside(from: string, to: string): Promise<void> {
  const temporary = `${to}.tmp`
  await rm(temporary, { recursive: true, force: true })
  await cp(from, temporary, { recursive: true, filter: (path) => !path.endsWith('/LOCK') })
  for (const name of await readdir(temporary)) await syncPath(join(temporary, name))
  await syncPath(temporary)
  await rename(temporary, to)
}

/** The addresses that the membership remembers and that accept a connection. */
async function answering(dataDir: string): Promise<string[]> {
  let peers: unknown
  try {
    peers = (JSON.parse(await readFile(join(dataDir, 'membership.json'), 'utf8')) as { peers?: unknown })
      .peers
  } catch {
    return []
  }
  const known = Array.isArray(peers)
    ? peers.filter((peer) => typeof peer === 'string').slice(0, ADDRESSES_MAX)
    : []
  const answers = await Promise.all(known.map(accepts))
  return known.filter((_, i) => answers[i]).sort()
}

/** Whether something accepts a connection at this address. */
async function accepts(address: string): Promise<boolean> {
  return (await knock(address)) === 'accepted'
}

import { join } from 'node:path'
import {
  examine,
  type Holdings,
  holdings,
  lostNodes,
  type Recovered,
  recover,
  type Survivor,
} from '../../consensus/members/recovery.ts'
import { LevelStore } from '../../consensus/storage/level-store.ts'

/** What the data folder of a stopped agent says about its cluster. */
export interface StoredCluster extends Survivor {
  /** Ids of the other nodes of the last configuration. */
  readonly lost: readonly string[]
}

/** Reads the log in the data folder of a stopped agent. @throws ConsensusError as `examine` */
export async function readStoredCluster(dataDir: string): Promise<StoredCluster> {
  const survivor = await withStore(dataDir, examine)
  return { ...survivor, lost: lostNodes(survivor) }
}

/** Sums up the log in the data folder of a stopped agent, as `holdings` does. */
export function readHoldings(dataDir: string): Promise<Holdings | null> {
  return withStore(dataDir, holdings)
}

/** Makes a new cluster of the log in the data folder of a stopped agent. Arguments and errors are those of `recover`. */
export function recoverStoredCluster(
  dataDir: string,
  expected: Survivor,
  random: string,
): Promise<Recovered> {
  return withStore(dataDir, (store) => recover(store, expected, random))
}

async function withStore<T>(dataDir: string, use: (store: LevelStore) => Promise<T>): Promise<T> {
  const store = new LevelStore(join(dataDir, 'raft'))
  try {
    return await use(store)
  } finally {
    await store.close()
  }
}

/* A file with the addresses of projects, for the code that runs before consensus or outside the agent. */
import { join } from 'node:path'
import { parseLike } from '../../../consensus/records/json.ts'
import { replaceFile } from '../../../runtime/atomic-file.ts'
import { readOrEmpty } from '../../../runtime/read.ts'

const FILE = 'project-addresses.json'

/** An address that this host may have for a project, and that is therefore never its own. */
export interface NotedAddress {
  readonly address: string
  /** The ports that a firewall must let in. */
  readonly tcp: readonly number[]
  readonly udp: readonly number[]
}

/** Returns what the agent has noted last. Never throws. */
export function notedAddresses(dataDir: string): readonly NotedAddress[] {
  return parseLike([{ address: '', tcp: [0], udp: [0] }], readOrEmpty(join(dataDir, FILE))) ?? []
}

/** Replaces the list. Call it before the host takes a new address. @throws what the file system throws */
export async function noteAddresses(dataDir: string, addresses: readonly NotedAddress[]): Promise<void> {
  await replaceFile(join(dataDir, FILE), JSON.stringify(addresses))
}

import { randomUUID } from 'node:crypto'
import { lstat, rm, unlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { hashSecret } from './state/records.ts'

/*
 * Whoever can write into the data directory owns the node anyway. So an empty file there, named by the hash of a random proof,
 * shows the agent that the sender of the proof may have an operator token.
 */

const VALID_MS = 60_000

/** Calls `use` with a proof that the agent of this data directory accepts once. @throws the error of the file system */
export async function withProof<T>(dataDir: string, use: (proof: string) => Promise<T>): Promise<T> {
  const proof = randomUUID()
  const path = pathOf(dataDir, proof)
  await writeFile(path, '', { flag: 'wx', mode: 0o600 })
  try {
    return await use(proof)
  } finally {
    await rm(path, { force: true })
  }
}

/** Whether root or the agent's own user has just left this proof. It is used up then. */
export async function takeProof(dataDir: string, proof: string): Promise<boolean> {
  const path = pathOf(dataDir, proof)
  try {
    const { uid, mtimeMs, nlink } = await lstat(path)
    await unlink(path)
    return (uid === 0 || uid === process.getuid?.()) && nlink === 1 && Date.now() - mtimeMs < VALID_MS
  } catch {
    return false
  }
}

function pathOf(dataDir: string, proof: string): string {
  return join(dataDir, `access-recovery-${hashSecret(proof)}`)
}

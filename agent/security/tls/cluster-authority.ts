import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { CallOptions } from '../../../consensus/client.ts'
import { replaceFile } from '../../../runtime/atomic-file.ts'
import type { KeyPair } from '../../config/certificate-files.ts'
import type { Secret } from '../secrets/seal.ts'
import { SealedRecord, type SealedRecordCollaborators } from '../secrets/sealed-record.ts'
import { AUTHORITY } from './authority-secret.ts'
import { makeAuthority } from './issue.ts'

interface AuthorityOptions {
  readonly cluster: string
  readonly dataDir: string
}

interface AuthorityCollaborators extends Pick<SealedRecordCollaborators, 'client' | 'ring' | 'log'> {
  readonly wall: () => number
}

/** The certificate authority of the cluster. The first node that needs it makes it. Each node writes its root to `tls-ca.pem`. */
export class ClusterAuthority extends SealedRecord {
  readonly #create: () => Secret

  constructor({ cluster, dataDir }: AuthorityOptions, { client, ring, log, wall }: AuthorityCollaborators) {
    const create = (): Secret => {
      const { cert, key } = makeAuthority(cluster, wall())
      return { label: cert, text: key }
    }
    const onKept = async ({ label }: Secret): Promise<void> => {
      const path = join(dataDir, 'tls-ca.pem')
      if (label !== (await readFile(path, 'utf8').catch(() => null))) await replaceFile(path, label)
    }
    super({ ...AUTHORITY, file: join(dataDir, 'tls-ca.json') }, { client, ring, log, create, onKept })
    this.#create = create
  }

  /** The root and its key. @throws Error that says why this node does not have them */
  pair(): KeyPair {
    if (this.secret !== null) return { cert: this.secret.label, key: this.secret.text }
    throw new Error(
      this.isLocked
        ? 'no cluster key of this node opens the stored authority; `constellation tls rotate` makes a new one'
        : 'this node gets the authority of the cluster once there is a leader',
    )
  }

  /** Replaces the authority on every node, and answers the new root. @throws ConsensusError */
  async rotate(call: CallOptions): Promise<string> {
    const secret = this.#create()
    await this.set(secret, call)
    return secret.label
  }
}

import type { CallOptions, ConsensusClient, KvOperation } from '../../../../consensus/client.ts'
import { SerialQueue } from '../../../../runtime/serial-queue.ts'
import { conflict } from '../errors.ts'
import type { Directory } from './directory.ts'
import { RESTORING_KEY, REVISION_KEY } from './records.ts'
import { RestoreLock } from './restore-lock.ts'

const ATTEMPTS_MAX = 100

/** Decides from the present directory what to write, and refuses by throwing. It may be called several times. */
export type AccessEdit = (directory: Directory) => readonly KvOperation[]

interface ChangesCollaborators {
  readonly consensus: Pick<ConsensusClient, 'read' | 'propose'>
  readonly access: { current(call: CallOptions): Promise<Directory> }
}

/** Changes the directory. A change is one entry of the log, and is applied only to the directory that it was planned for. */
export class AccessChanges {
  readonly #with: ChangesCollaborators
  readonly #queue = new SerialQueue()

  constructor(collaborators: ChangesCollaborators) {
    this.#with = collaborators
  }

  /** Resolves with the directory once this node has the change. @throws AccessError, ConsensusError, what `plan` throws */
  async make(plan: AccessEdit, call: CallOptions): Promise<Directory> {
    // Without a leader all changes fail here together, and not one after the other in the queue.
    await this.#with.access.current(call)
    return this.#queue.run(() => this.#attempt(plan, call))
  }

  async #attempt(plan: AccessEdit, call: CallOptions): Promise<Directory> {
    const { access, consensus } = this.#with
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      const directory = await access.current(call)
      const index = directory.entries.get(REVISION_KEY)?.modifyIndex ?? 0
      const operations: KvOperation[] = [
        { verb: 'check-not-exists', key: RESTORING_KEY },
        { verb: 'cas', key: REVISION_KEY, value: Buffer.from(String(index)), flags: 0n, index },
        ...plan(directory),
      ]
      if (directory.entries.has(RESTORING_KEY)) {
        if (await new RestoreLock(consensus).clear(call)) continue
        throw conflict('a snapshot is being restored: try again when that has ended')
      }
      if ((await consensus.propose({ type: 'kv.txn', operations }, call)).ok) return access.current(call)
    }
    throw conflict('too many others change tokens or policies right now: try again')
  }
}

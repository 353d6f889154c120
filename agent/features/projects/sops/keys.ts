/*
 * The age keys of the cluster. Each is sealed under a name of its own and never changes. So a restore adds the keys of a snapshot to
 * those of the cluster, and replaces none.
 */

import type { CallOptions } from '../../../../consensus/client.ts'
import { ProjectError, refused } from '../../../../providers/projects/model/errors.ts'
import { projectOf } from '../../../../providers/projects/model/groups.ts'
import { isRemoved } from '../../../../providers/projects/model/record.ts'
import type { Version } from '../../../../providers/projects/model/version.ts'
import type { AgeKey } from '../../../../providers/sops/decrypt.ts'
import { compareText } from '../../../../runtime/text.ts'
import { LEVEL } from '../../../cluster/levels/table.ts'
import { AGE_KEYS } from '../../../security/secrets/names.ts'
import type { ProjectsContext } from '../cluster/context.ts'
import { commit, type ProjectRecords, type WriteDecision } from '../cluster/records.ts'
import { refuseIf } from '../cluster/refusals.ts'
import { keyRefusal } from '../cluster/sealed.ts'
import type { RecipientList } from '../contract/secrets.ts'

interface StoredKey extends AgeKey {
  readonly createdAtMs: number
}

const KEYS_MAX = 16

/** The advice for users when an age key is stored encrypted and none of this node's cluster keys decrypts it. */
export const UNLOCK =
  'install the old cluster key with `sudo constellation keyring install`, or create another age key with `sudo constellation secrets recipient --replace`'

/** Returns the cluster's age keys (for SOPS) that this node can read, sorted so that the newest, which is the current key, comes first. */
export function ageKeys({ secrets }: ProjectRecords): readonly StoredKey[] {
  return [...secrets.values]
    .flatMap(([name, { text }]) => (name.startsWith(AGE_KEYS) ? (JSON.parse(text) as StoredKey) : []))
    .sort((a, b) => b.createdAtMs - a.createdAtMs || compareText(a.recipient, b.recipient))
}

/** Returns the public keys (SOPS recipients) of the cluster's age keys: the current one, earlier ones, and those this node cannot decrypt. */
export function recipientsOf(records: ProjectRecords): RecipientList {
  const [recipient = null, ...earlier] = ageKeys(records).map((key) => key.recipient)
  const locked = [...records.secrets.locked].flatMap((name) =>
    name.startsWith(AGE_KEYS) ? name.slice(AGE_KEYS.length) : [],
  )
  return { recipient, earlier, locked }
}

/**
 * Returns the projects in which any stored version has SOPS-encrypted files. Which age key they need now is unknown, because re-encrypting
 * a file makes no new version. All versions count, because after a rollback the user's repository is ahead of the newest version.
 */
export function projectsWithSops({ store }: ProjectRecords): string[] {
  const isDecrypted = ({ bundle }: Version): boolean =>
    store.bundle(bundle)?.files.some(({ salt }) => salt !== undefined) === true
  const records = store.projects.values
    .values()
    .filter((each) => !isRemoved(each) && each.versions.some(isDecrypted))
  return [...new Set(records.map(projectOf))].sort()
}

/** Creates the cluster's first age key if it has none, or with `replaces` a new current key. @throws ProjectError; as `commit` and `levels.require` */
export async function createAgeKey(
  context: ProjectsContext,
  replaces: boolean,
  call: CallOptions,
): Promise<RecipientList> {
  refuseIf(keyRefusal(context))
  // All agents must support SOPS first, because an older agent would hand the encrypted files to the containers.
  await context.levels.require(LEVEL.sops, call)
  const { generateX25519Identity, identityToRecipient } = await import('age-encryption')
  // The library prefers post-quantum keys, which older releases of SOPS cannot encrypt for.
  const identity = await generateX25519Identity()
  const recipient = await identityToRecipient(identity)
  const decide = (): WriteDecision<RecipientList> => {
    const [keys, present] = [ageKeys(context), recipientsOf(context)]
    if (!replaces && keys.length > 0) return { answer: present }
    if (!replaces && present.locked.length > 0)
      throw refused('no cluster key of this node opens the age key', UNLOCK)
    if (keys.length >= KEYS_MAX)
      throw refused(
        `the cluster holds at most ${KEYS_MAX} age keys`,
        `remove the oldest with \`sudo constellation secrets recipient --remove ${keys.at(-1)?.recipient}\``,
      )
    // The new age key must sort as the newest even if the clock of this node is behind.
    const createdAtMs = Math.max(context.clusterOf().nowMs, (keys[0]?.createdAtMs ?? 0) + 1)
    const text = JSON.stringify({ recipient, identity, createdAtMs } satisfies StoredKey)
    return {
      answer: {
        ...present,
        recipient,
        earlier: keys.map((key) => key.recipient),
        ...(replaces && { projects: projectsWithSops(context) }),
      },
      operations: [context.secrets.storing(AGE_KEYS + recipient, { label: '', text })],
    }
  }
  return commit(context, null, decide, call)
}

/** Deletes an age key that is no longer current or cannot be decrypted. No deployed version needs it. @throws ProjectError; as `commit` */
export function removeAgeKey(
  records: ProjectRecords,
  removed: string,
  call: CallOptions,
): Promise<RecipientList> {
  const others = (all: readonly string[]): string[] => all.filter((each) => each !== removed)
  const decide = (): WriteDecision<RecipientList> => {
    const { recipient, earlier, locked } = recipientsOf(records)
    if (removed === recipient)
      throw refused(
        'that is the current recipient',
        'first run `sudo constellation secrets recipient --replace`',
      )
    if (![...earlier, ...locked].includes(removed))
      throw new ProjectError('PRJ_NOT_FOUND', 'the cluster has no such recipient', {
        remedy: 'run `constellation secrets recipient` to see them',
      })
    return {
      answer: {
        recipient,
        earlier: others(earlier),
        locked: others(locked),
        projects: projectsWithSops(records),
      },
      operations: [records.secrets.removing(AGE_KEYS + removed)],
    }
  }
  return commit(records, null, decide, call)
}

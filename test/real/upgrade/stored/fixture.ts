import { isUtf8 } from 'node:buffer'
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { base64, type EtcdServers } from '../../etcd-servers.ts'
import type { LaterSecrets } from './since-0.8.ts'

/** Bytes in JSON: as text where they are text. */
export type Content = string | { readonly base64: string }

/** Files by their relative paths. */
export type Files = Readonly<Record<string, Content>>

/** What one revision of etcd changed; null deletes a key. */
type Revision = Readonly<Record<string, Content | null>>

/** What a stopped agent has left. */
export interface Stored {
  /** When it stopped, in milliseconds since 1970. */
  readonly at: number
  readonly dataDir: Files
  /** Every revision of etcd, if it decides there. */
  readonly etcd?: readonly Revision[]
  /** Its last answers, by path. */
  readonly answers: Readonly<Record<string, unknown>>
}

/** What an earlier release stored. Its keys and tokens were made for this file and open nothing else. */
export interface Fixture {
  readonly clusterKey: string
  readonly tokens: Readonly<Record<'operator' | 'app' | 'deleted', string>>
  /** From 0.8.0 on. */
  readonly later?: LaterSecrets
  /** The `identity.key` of the revoked host n2. */
  readonly revoked: Files
  /** The file of `snapshot save`, with the state of `stages.raft`. */
  readonly archive: Content
  /** One cluster: on its own Raft, after a move to etcd, and after the move back, when its log begins with a snapshot. */
  readonly stages: Readonly<Record<'raft' | 'etcd' | 'back', Stored>>
}

/** Where the fixture that this commit made is kept. */
export function fixturePath(commit: string): string {
  return join(import.meta.dirname, `../../../fixtures/${commit}.json`)
}

export function toContent(bytes: Buffer): Content {
  return isUtf8(bytes) && !bytes.includes(0) ? bytes.toString() : { base64: bytes.toString('base64') }
}

export function toBytes(content: Content): Buffer {
  return typeof content === 'string' ? Buffer.from(content) : Buffer.from(content.base64, 'base64')
}

export function readFiles(folder: string): Files {
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()
  return Object.fromEntries(
    paths
      .filter((path) => statSync(join(folder, path)).isFile())
      .map((path) => [path, toContent(readFileSync(join(folder, path)))]),
  )
}

export function writeFiles(folder: string, files: Files): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, path), toBytes(content), { mode: 0o600 })
  }
}

/** The whole history of an etcd. The keys alone would not do, because the revision of a key is its place in the log. */
export async function readRevisions(etcd: EtcdServers): Promise<readonly Revision[]> {
  type Range = { kvs?: { key: string; value?: string; mod_revision: string }[] }
  const last = Number((await etcd.status()).header.revision)
  const revisions: Revision[] = []
  let before: readonly string[] = []
  // An empty etcd is at revision 1.
  for (let revision = 2; revision <= last; revision++) {
    const all = { key: base64('\0'), range_end: base64('\0'), revision }
    const { kvs = [] } = await etcd.post<Range>('kv/range', all)
    const keys = kvs.map(({ key }) => atob(key))
    const deleted = before.filter((key) => !keys.includes(key)).map((key) => [key, null])
    const written = kvs
      .filter((kv) => Number(kv.mod_revision) === revision)
      .map(({ key, value = '' }) => [atob(key), toContent(Buffer.from(value, 'base64'))])
    revisions.push(Object.fromEntries([...deleted, ...written]))
    before = keys
  }
  return revisions
}

/** Repeats a history in an empty etcd. */
export async function writeRevisions(etcd: EtcdServers, revisions: readonly Revision[]): Promise<void> {
  for (const revision of revisions) {
    const success = Object.entries(revision).map(([key, content]) =>
      content === null
        ? { request_delete_range: { key: base64(key) } }
        : { request_put: { key: base64(key), value: toBytes(content).toString('base64') } },
    )
    await etcd.post('kv/txn', { success })
  }
}

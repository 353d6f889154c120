/*
 * Sources: named trees of files that the cluster copies to its hosts. Users know the feature as `constellation files`.
 *
 * Model
 * - A source is either fetched from an origin (git, HTTP, S3 or OCI) or pushed from a folder. Its record (this file) lists up to ten
 *   revisions, of which the last is the current one. A rollback moves an earlier revision to the end of that list.
 * - A revision is identified by the hash of its manifest, the sorted list of its files. The same files give the same id.
 * - File contents and the pieces of manifests are blobs, addressed by their SHA-256. Blobs are stored on the hosts' disks and
 *   travel directly between hosts. They never enter the replicated state (ADR 30).
 * - A copy is one host's blobs of a source, together with the revision that the host has completely.
 * - A target is a folder in which programs read the files. It holds releases, which are revisions written out as ordinary
 *   files, and a symbolic link `current` to one release.
 *
 * Invariants
 * - A revision is recorded only after the host that records it has all of its blobs on disk. Until another host has copied
 *   them, that host has the only copy.
 * - Only the holder of the lease `files` fetches origins, and its writes carry the guard of the lease.
 * - A host switches its copy to a revision only when the revision is complete. Until then, and while there is no leader, it keeps
 *   serving the revision that it has.
 * - Received blobs are checked against their hashes. A manifest is refused if a path or a link leads out of the tree.
 * - `current` is replaced atomically, and points to a complete release even after a crash.
 * - A rollback stays in effect until the files at the origin change, or somebody pushes.
 * - Garbage collection runs only after a leader has confirmed which revisions are recorded.
 *
 * The steps of a change
 * 1. On the lease holder, `origins/watcher.ts` decides that a fetch is due, and `origins/fetch-origin.ts` stores the files and
 *    their manifest as blobs. For a push, the agent that receives the upload stores them.
 * 2. That host adds the revision to the record by compare-and-set (`records.ts`).
 * 3. On every host that keeps copies, `store/source-copy.ts` sees the new record. `store/obtain.ts` determines which blobs are
 *    missing, and `transfer/download.ts` downloads them. The hosts form a tree to spread the load.
 * 4. The host saves the revision as its current one (`store/saved.ts`).
 * 5. `constellation files sync`, or the agent for a project that mounts the source, writes a release and switches `current`
 *    (`releases/releases.ts`). If the command given to `files sync` then fails, the link returns to the last good release.
 * 6. Later, `store/collector.ts` removes the blobs that no recorded revision needs.
 *
 * Other files
 * - `manifest.ts` and `entry.ts` define and check manifests. `blobs.ts` and `copies.ts` are the interfaces of `store/`.
 * - `origins/git`, `origins/http`, `origins/s3` and `origins/oci` each fetch one kind of origin. `origins/archive` unpacks tar and zip files.
 * - `transfer/sender.ts` serves blobs to other hosts.
 * - `agent/features/sources` has the settings, routes, commands and findings, both sides of a push (`push/`), and `files sync`
 *   (`sync/`). Its `part.ts` connects all of the above.
 */

/** A git repository. */
export interface GitOrigin {
  readonly kind: 'git'
  /** Without a password. */
  readonly url: string
  /** A branch, a tag or a commit; null for the default branch. */
  readonly ref: string | null
  /** The folder of the repository that becomes the top of the tree; null for all. */
  readonly path: string | null
  /** For ssh: the keys that the server may show, each as `TYPE BASE64`. */
  readonly hostKeys: readonly string[]
}

/** One file, or an archive. */
export interface HttpOrigin {
  readonly kind: 'http'
  readonly url: string
  /** `auto` unpacks what the URL or the answer calls an archive. */
  readonly unpack: 'auto' | 'yes' | 'no'
  /** The folder of the archive that becomes the top of the tree; null for all. `*` stands for its only folder. */
  readonly path: string | null
  /** The SHA-256 that the download must have, in hex. */
  readonly sha256: string | null
}

/** The objects below a prefix. */
export interface S3Origin {
  readonly kind: 's3'
  /** `s3://BUCKET/PREFIX` */
  readonly url: string
  /** Null for Amazon's. */
  readonly endpoint: string | null
  readonly region: string
}

/** An artifact in a registry of images. */
export interface OciOrigin {
  readonly kind: 'oci'
  /** `oci://REGISTRY/REPOSITORY`, with `:TAG` or `@DIGEST`. */
  readonly url: string
  /** The folder of the artifact that becomes the top of the tree; null for all. */
  readonly path: string | null
}

/** How the cluster proves itself to a server, and the server itself to the cluster. */
export interface OriginCredentials {
  /** The name of the secret of the cluster that holds the password, token, private key or secret access key. */
  readonly secret: string | null
  /** The user, or the id of the access key. */
  readonly user: string | null
  /** Certificates in PEM that are trusted in place of the system's. */
  readonly ca: string | null
}

/** Where the cluster fetches a source. */
export type Origin = (GitOrigin | HttpOrigin | S3Origin | OciOrigin) & OriginCredentials

/** One state of the files of a source, and how it became the current one. */
export interface Revision {
  /** Of its manifest. The same files give the same id. */
  readonly id: string
  readonly files: number
  readonly bytes: number
  /** The commit, for git. */
  readonly commit: string | null
  /** ISO 8601. */
  readonly at: string
  /** Who pushed or rolled back, or the node that fetched. */
  readonly by: string
  readonly cause: 'fetch' | 'push' | 'rollback'
  /** The node that had its files first. */
  readonly node: string
}

/** The record of a source in the replicated state. */
export interface Source {
  readonly name: string
  /** Null for a folder that is pushed. */
  readonly origin: Origin | null
  /** Time between two fetches; null to fetch only on demand. */
  readonly everyMs: number | null
  /** Random, and new with each request to fetch now and each change of the origin. */
  readonly request: string
  /** What the origin held at the last fetch. A rollback stays until that changes. */
  readonly fetched: { readonly id: string; readonly stamp: string | null } | null
  /** Each id once. The last is the current one. */
  readonly revisions: readonly Revision[]
}

/** How the last fetch of a source has ended. It is written when that differs from the one before. */
export interface FetchReport {
  /** The `request` of the source that it answers. */
  readonly request: string
  readonly node: string
  /** ISO 8601. */
  readonly since: string
  readonly error: string | null
}

/** What `files sync`, or the agent for a project that mounts the source, says about one folder. */
export interface TargetReport {
  readonly folder: string
  /** The id that `current` points to. */
  readonly revision: string | null
  /** Why that is not the revision of its host. */
  readonly error: string | null
  /** `error` comes from the command of `files sync`, and not from writing the files. */
  readonly isOfCommand?: boolean
  /** How many files of the current release were found changed by hand, and the first few. */
  readonly drift: { readonly count: number; readonly paths: readonly string[] } | null
  /** Nothing follows the source there any more. `stopped`: on purpose, which is no error. `silent`: it has crashed or hangs. */
  readonly sync?: 'stopped' | 'silent'
}

/** What one host has of a source. */
export interface HostReport {
  /** The id of the revision that it has whole, and gives to its clients. */
  readonly revision: string | null
  /** While it copies another one. */
  readonly progress: { readonly bytes: number; readonly bytesInAll: number } | null
  /** Why it lacks the current one. */
  readonly error: string | null
  /** `error` says that no reachable host had the files at the last attempt. */
  readonly isNowhere?: boolean
  readonly targets: readonly TargetReport[]
}

/** So many revisions of a source are kept. */
export const REVISIONS_MAX = 10
/** A name is also that of a folder, and of an instance of a systemd unit. */
export const SOURCE_NAME = /^[a-z0-9][a-z0-9_.-]{0,62}$/

/** The source with `revision` as its current one. It is the same object if those files are current already. */
export function withRevision(source: Source, revision: Revision): Source {
  if (source.revisions.at(-1)?.id === revision.id) return source
  const others = source.revisions.filter(({ id }) => id !== revision.id)
  return { ...source, revisions: [...others, revision].slice(-REVISIONS_MAX) }
}

/** An id or a commit as people see it. */
export function short(id: string): string {
  return id.slice(0, 7)
}

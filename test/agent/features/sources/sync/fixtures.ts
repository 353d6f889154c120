import { join } from 'node:path'
import type { Test } from 'tap'
import type { SyncContext } from '../../../../../agent/features/sources/api/sync-routes.ts'
import type { SyncTarget } from '../../../../../agent/features/sources/sync/target.ts'
import { Targets } from '../../../../../agent/features/sources/sync/targets.ts'
import type { ConsensusClient } from '../../../../../consensus/client.ts'
import type { Blobs } from '../../../../../providers/sources/blobs.ts'
import { readManifest } from '../../../../../providers/sources/manifest.ts'
import { Releases, type ReleasesOptions } from '../../../../../providers/sources/releases/releases.ts'
import type { Revision } from '../../../../../providers/sources/source.ts'
import { systemClock } from '../../../../../runtime/clock.ts'
import { Listeners } from '../../../../../runtime/listeners.ts'
import { readOrEmpty } from '../../../../../runtime/read.ts'
import { type Files, Trees } from '../../../../providers/sources/releases/trees.ts'
import { sourcesOver } from '../api/fixtures.ts'

/** What stands behind the routes of `files sync`: real records in `client`, and copies in memory. */
export function syncOver(client: ConsensusClient) {
  const { records } = sourcesOver(client)
  const trees = new Trees()
  const held = new Map<string, Revision>()
  const listeners = new Listeners()
  const context: SyncContext = {
    records,
    client,
    keepsCopies: true,
    targets: new Targets(systemClock),
    copies: {
      blobs: () => trees as unknown as Blobs,
      current: (name) => held.get(name) ?? null,
      report: (name) => ({ revision: held.get(name)?.id ?? null, progress: null, error: null }),
      onChange: (listener) => listeners.add(listener),
    },
  }

  /** Makes these files the current revision of the cluster, and answers the function by which this host gets them. */
  async function record(name: string, files: Files): Promise<() => string> {
    const { id, bytes, files: count } = await trees.add(files)
    const at = new Date().toISOString()
    const revision: Revision = {
      id,
      bytes,
      files: count,
      commit: null,
      at,
      by: 'n1',
      node: 'n1',
      cause: 'push',
    }
    const source = { name, origin: null, everyMs: null, request: '', fetched: null, revisions: [revision] }
    await records.change(name, () => ({ source }), {})
    await records.refresh({})
    return () => {
      held.set(name, revision)
      listeners.notify()
      return id
    }
  }

  async function remove(name: string): Promise<void> {
    await records.change(name, () => ({ source: null }), {})
    await records.refresh({})
    held.delete(name)
    listeners.notify()
  }

  /** As `record`, and the host has them at once. Answers their id. */
  const push = async (name: string, files: Files): Promise<string> => (await record(name, files))()
  return { context, trees, record, push, remove }
}

/** Notes each revision in the file `runs` of the folder, and fails for one that has a file `bad`. */
export const COMMAND = ['sh', '-c', 'echo "$FILES_REVISION" >>runs; test ! -e "$FILES_RELEASE/bad"']

/** The revisions that `COMMAND` has run for. */
export function runsIn(folder: string): readonly string[] {
  return readOrEmpty(join(folder, 'runs')).split('\n').slice(0, -1)
}

/** A folder with `COMMAND` that gets its files from `trees`, without an agent. */
export function targetOver(t: Test, folder: string, trees: Trees, options: Partial<ReleasesOptions> = {}) {
  const releases = new Releases({ folder, source: 'site', ...options })
  t.teardown(() => releases.close())
  const notes: string[] = []
  const target: SyncTarget = {
    source: 'site',
    folder,
    releases,
    agent: {
      read: (hashes) => trees.read(hashes),
      manifest: (id) =>
        readManifest(id, async (hashes) => hashes.flatMap((hash) => trees.blobs.get(hash) ?? [])),
    },
    command: { argv: COMMAND, env: { PATH: process.env.PATH }, timeoutMs: 60_000 },
    note: (line) => void notes.push(line),
  }
  const wanted = async (files: Files) => ({ id: (await trees.add(files)).id, at: '2024-05-01T12:00:00Z' })
  return { target, notes, wanted, runs: () => runsIn(folder) }
}

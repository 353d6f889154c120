import type { SourceRoutesContext } from '../../../../../agent/features/sources/api/context.ts'
import type { HostAnswer } from '../../../../../agent/features/sources/api/hosts.ts'
import type { ConsensusClient } from '../../../../../consensus/client.ts'
import { SourceError } from '../../../../../providers/sources/errors.ts'
import { buildManifest, hashOf, type Manifest } from '../../../../../providers/sources/manifest.ts'
import { SourceRecords } from '../../../../../providers/sources/records.ts'
import {
  type FetchReport,
  type HostReport,
  type Source,
  withRevision,
} from '../../../../../providers/sources/source.ts'
import { silent } from '../../../../consensus/cluster.ts'

const KEYS = {
  backedUp: 'constellation/feature-state/files/',
  transient: 'constellation/claim/feature-state/files/',
}

/** What stands behind the routes of sources: real records in `client`. A test plays the fetcher, and changes `world`. */
export function sourcesOver(client: ConsensusClient) {
  const records = new SourceRecords({ client, keys: KEYS, log: silent })
  const world = {
    /** By node: how it differs from a host that has the current revision. */
    hosts: { n1: {}, n2: {}, n3: {} } as Record<
      string,
      Partial<HostReport> | Extract<HostAnswer['reports'], string>
    >,
    /** The revisions that some host has. */
    manifests: new Map<string, Manifest>(),
    secrets: new Set(['key']),
    /** The projects that use each source. */
    users: {} as Record<string, string[]>,
    /** What `levels.refusal` answers. */
    older: null as string | null,
    hasLeader: true,
  }
  const manifest = async (_name: string, id: string): Promise<Manifest> => {
    const found = world.manifests.get(id)
    if (found === undefined) throw new SourceError('SRC_NOT_FOUND', 'no host has it')
    return found
  }
  const reportOf = (name: string, own: Partial<HostReport>): HostReport => {
    const revision = records.sources.values.get(name)?.revisions.at(-1)?.id ?? null
    return { revision, progress: null, error: null, targets: [], ...own }
  }
  const context = {
    node: 'n1',
    records,
    copies: { manifest, obtain: manifest },
    views: {
      projectsUsing: (name) => world.users[name] ?? [],
      clusterSecret: (name) => (world.secrets.has(name) ? Buffer.from('value') : null),
    } as SourceRoutesContext['views'],
    askHosts: async (names) =>
      Object.entries(names.length === 0 ? {} : world.hosts).map(([node, own]) => ({
        node,
        reports: typeof own === 'string' ? own : new Map(names.map((name) => [name, reportOf(name, own)])),
      })),
    levels: { refusal: () => world.older },
    hasLeader: () => world.hasLeader,
    wall: Date.now,
  } satisfies SourceRoutesContext

  /** Records these files as a push does, or a fetch if the source has an origin; or an error of the fetch. Answers the id. */
  async function record(
    name: string,
    files: Readonly<Record<string, string>> | Error,
    commit: string | null = null,
  ): Promise<string> {
    const tree = await buildManifest(
      Object.entries(files).map(([path, text]) => ({
        kind: 'file',
        path,
        hash: hashOf(Buffer.from(text)),
        bytes: text.length,
        isExecutable: false,
      })),
    )
    world.manifests.set(tree.id, tree)
    const [{ id, bytes }, at] = [tree, new Date().toISOString()]
    const blank: Source = {
      name,
      origin: null,
      everyMs: null,
      request: 'first',
      fetched: null,
      revisions: [],
    }
    const change = (stored: Source | null) => {
      const old = stored ?? blank
      const revision = { id, files: tree.files, bytes, commit, at, by: 'n1', node: 'n1' }
      if (old.origin === null) return { source: withRevision(old, { ...revision, cause: 'push' }) }
      const error = files instanceof Error ? files.message : null
      const report: FetchReport = { request: old.request, node: 'n1', since: at, error }
      const value = Buffer.from(JSON.stringify(report))
      return {
        source:
          error === null
            ? withRevision({ ...old, fetched: { id, stamp: id } }, { ...revision, cause: 'fetch' })
            : old,
        operations: [{ verb: 'set', key: records.prefixes.fetches + name, value, flags: 0n } as const],
      }
    }
    await records.change(name, change, {})
    await records.refresh({})
    return id
  }
  return { context, records, world, record }
}

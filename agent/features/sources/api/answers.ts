import { type Static, Type } from 'typebox'
import type { Origin, Revision, TargetReport } from '../../../../providers/sources/source.ts'
import { nullable } from '../../../http/base/schemas.ts'

/* The bodies of requests and answers below /api/v1/files. No answer holds a secret, or the query string of a URL. */

const text = (description: string) => Type.String({ description })
const flag = (description: string) => Type.Boolean({ description })
const exactly = { additionalProperties: false }
const given = (description: string, maxLength = 1024) =>
  Type.Optional(nullable(Type.String({ description, minLength: 1, maxLength })))
const Id = text('The id of a revision')
const MayBeStale = flag('This node has no leader, so it may have missed changes')
const Count = Type.Integer({ minimum: 0 })

export const EVERY_MS = { min: 1000, default: 60_000, max: 30 * 86_400_000 } as const

const ORIGIN = {
  kind: Type.Enum(['git', 'http', 's3', 'oci']),
  url: Type.String({ description: 'Without a password', minLength: 1, maxLength: 4096 }),
  ref: given('git: a branch, a tag or a commit', 255),
  path: given('git, http, oci: the folder that becomes the top of the tree'),
  hostKeys: Type.Optional(
    Type.Array(Type.String({ maxLength: 2048 }), {
      maxItems: 16,
      description: 'git over ssh: the keys that the server may show, each as `TYPE BASE64`',
    }),
  ),
  unpack: Type.Optional(Type.Enum(['auto', 'yes', 'no'], { description: 'http: whether it is an archive' })),
  sha256: given('http: the SHA-256 of the download, in hex'),
  endpoint: given("s3: the URL of the server, unless it is Amazon's"),
  region: given('s3: default us-east-1', 64),
  secret: given('The name of the secret with the password, token, private key or secret access key', 128),
  user: given('The user, or the id of the access key', 255),
  ca: given("Certificates in PEM that are trusted in place of the system's", 32_768),
}

/** An origin as a caller describes it: only the fields of its kind, and none that has its default. */
export const GivenOrigin = Type.Object(ORIGIN, exactly)
export type GivenOrigin = Static<typeof GivenOrigin>

export const AddRequest = Type.Object(
  {
    origin: GivenOrigin,
    everyMs: Type.Optional(
      nullable(
        Type.Integer({
          minimum: EVERY_MS.min,
          maximum: EVERY_MS.max,
          description: `Time between two fetches; null to fetch only on demand. Default ${EVERY_MS.default}`,
        }),
      ),
    ),
    replace: Type.Optional(flag('Change the source if it exists and differs')),
  },
  exactly,
)
export type AddRequest = Static<typeof AddRequest>

export const SourceRollbackRequest = Type.Object(
  { revision: given('The beginning of an id or a commit. Default: the revision before the current one', 64) },
  exactly,
)
export type SourceRollbackRequest = Static<typeof SourceRollbackRequest>

const RevisionSchema = Type.Unsafe<Revision>(
  Type.Object({
    id: text('The hash of its list of files'),
    files: Count,
    bytes: Count,
    commit: nullable(Type.String()),
    at: text('When it became the current one, ISO 8601'),
    by: Type.String(),
    cause: Type.Enum(['fetch', 'push', 'rollback']),
    node: text('The node that had its files first'),
  }),
)

const TargetSchema = Type.Unsafe<TargetReport>(
  Type.Object({
    folder: Type.String(),
    revision: nullable(Id),
    error: nullable(Type.String()),
    isOfCommand: Type.Optional(
      Type.Boolean({ description: 'The error comes from the command of `files sync`' }),
    ),
    drift: nullable(
      Type.Object(
        { count: Count, paths: Type.Array(Type.String()) },
        { description: 'Files changed by hand' },
      ),
    ),
    sync: Type.Optional(
      Type.Enum(['stopped', 'silent'], {
        description: 'Its `files sync` was stopped, or has crashed or hangs',
      }),
    ),
  }),
)

export const HostState = Type.Object({
  node: Type.String(),
  state: Type.Enum(['current', 'drifted', 'stopped', 'behind', 'failed', 'down', 'silent', 'older', 'off'], {
    description:
      'current: its copy and all its folders are on the current revision. drifted: they are, but files were changed by hand. stopped: the `files sync` of a folder was stopped, and all else is current. behind: one is on its way. failed: one cannot follow. down, silent, older: it is away, does not answer, or runs a release without sources. off: it keeps no copies',
  }),
  text: text('The state for people'),
  revision: nullable(text('The revision that its agent has whole')),
  progress: nullable(Type.Object({ bytes: Count, bytesInAll: Count })),
  error: nullable(text('Why its agent lacks the current revision')),
  targets: Type.Array(TargetSchema, { description: 'The folders of `files sync` and of mounts' }),
})
export type HostState = Static<typeof HostState>

export const SourceSummary = Type.Object({
  name: Type.String(),
  origin: nullable(Type.Unsafe<Origin>(Type.Object(ORIGIN, { description: 'Null for a pushed folder' }))),
  everyMs: nullable(Count),
  revision: nullable(RevisionSchema),
  fetch: nullable(
    Type.Object({
      isPending: flag(
        'A request to fetch has no answer yet; the other fields are then about the fetch before',
      ),
      error: nullable(Type.String()),
      node: nullable(Type.String()),
      since: nullable(text('Since when fetches have ended so, ISO 8601')),
    }),
  ),
  isRolledBack: flag('The origin has other files, and the rollback stays until those change'),
  hosts: Type.Array(HostState),
  text: text('Such as "2 of 3 hosts on abc1234"'),
  usedBy: Type.Array(Type.String(), {
    description: 'The projects that follow or mount it; empty without project:read',
  }),
})
export type SourceSummary = Static<typeof SourceSummary>

export const SourceList = Type.Object({ sources: Type.Array(SourceSummary), mayBeStale: MayBeStale })
export type SourceList = Static<typeof SourceList>

export const SourceDetail = Type.Object({
  ...SourceSummary.properties,
  history: Type.Array(RevisionSchema, { description: 'The last is the current one' }),
  mayBeStale: MayBeStale,
})
export type SourceDetail = Static<typeof SourceDetail>

export const AddAnswer = Type.Object({ result: Type.Enum(['added', 'changed', 'unchanged']) })
export type AddAnswer = Static<typeof AddAnswer>

export const FetchAnswer = Type.Object({
  result: Type.Enum(['changed', 'unchanged', 'pending']),
  revision: nullable(RevisionSchema),
})
export type FetchAnswer = Static<typeof FetchAnswer>

export const RollbackAnswer = Type.Object({ from: RevisionSchema, to: RevisionSchema })
export type RollbackAnswer = Static<typeof RollbackAnswer>

export const SourceDiff = Type.Object({
  from: nullable(text('The id of a revision; null for no files')),
  to: Id,
  added: Count,
  changed: Count,
  removed: Count,
  changes: Type.Array(
    Type.Object({ path: Type.String(), change: Type.Enum(['added', 'changed', 'removed']) }),
    { description: 'The first of them, up to `limit`' },
  ),
  host: nullable(HostState),
  mayBeStale: MayBeStale,
})
export type SourceDiff = Static<typeof SourceDiff>

import { type Static, Type } from 'typebox'
import { nullable } from '../../../http/base/schemas.ts'

/* The bodies of the routes that `files sync` uses. */

const exactly = { additionalProperties: false }
const Id = Type.String({ pattern: '^[0-9a-f]{64}$', description: 'The id of a revision' })

export const SourceCopyState = Type.Object({
  exists: Type.Boolean({ description: 'Whether this node knows the source' }),
  revision: nullable(
    Type.Object(
      { id: Id, at: Type.String({ description: 'When it became the current one, ISO 8601' }) },
      { description: 'What this host has whole' },
    ),
  ),
  wanted: nullable(Type.String({ description: 'The id of the current revision of the cluster' })),
  error: nullable(Type.String({ description: 'Why this host lacks that, or why there is none' })),
  mayBeStale: Type.Boolean({ description: 'This node has no leader, so it may have missed changes' }),
  tag: Type.String({ description: 'Changes with the other fields' }),
})
export type SourceCopyState = Static<typeof SourceCopyState>

export const TargetRequest = Type.Object(
  {
    folder: Type.String({ pattern: '^/', maxLength: 4096, description: 'Its absolute path' }),
    revision: nullable(Id),
    error: nullable(
      Type.String({ maxLength: 1000, description: 'Why that is not the revision of its host' }),
    ),
    isOfCommand: Type.Optional(
      Type.Boolean({ description: 'The error comes from the command of `files sync`' }),
    ),
    drift: nullable(
      Type.Object(
        {
          count: Type.Integer({ minimum: 1, maximum: 2 ** 31 }),
          paths: Type.Array(Type.String({ maxLength: 256 }), { maxItems: 5 }),
        },
        { ...exactly, description: 'Files changed by hand, and the first few' },
      ),
    ),
    hasStopped: Type.Optional(Type.Boolean({ description: 'The client ends, and sends no more' })),
  },
  exactly,
)
export type TargetRequest = Static<typeof TargetRequest>

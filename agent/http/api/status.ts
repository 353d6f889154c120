import { type TSchema, Type } from 'typebox'
import { nullable } from '../base/schemas.ts'
import type { HttpContext, StatusField } from '../collaborators.ts'
import { nodeName } from './node-names.ts'
import { FeedSchema, feedJson } from './raft-clients.ts'

const CORE_FIELDS = {
  node: Type.String(),
  cluster: Type.String(),
  clusterId: nullable(Type.String()),
  leader: nullable(Type.String({ description: 'Node name' })),
  term: Type.Integer(),
  role: Type.String(),
  ready: Type.Boolean(),
  version: Type.String(),
  catalog: Type.Object(
    { digest: Type.String(), records: Type.Integer() },
    { description: 'Equal on all nodes that hold the same records of the same nodes' },
  ),
  dns: Type.Optional(Type.String({ description: 'Where its DNS server listens, as host:port' })),
  diskFull: Type.Optional(
    Type.String({ description: 'Set while the disk is full: this node accepts no writes' }),
  ),
  feed: Type.Optional(FeedSchema),
  serviceFiles: Type.Optional(
    Type.Object({
      directory: Type.String(),
      taken: Type.Integer(),
      refused: Type.Integer(),
      problems: Type.Array(Type.String({ description: 'What is wrong, in one line' })),
    }),
  ),
  failure: Type.Optional(
    Type.String({ description: 'Why storage failed; the node serves stale reads only' }),
  ),
}

/** Schema of /api/v1/status, with the fields that features add. */
export function statusSchema(added: readonly StatusField[]): TSchema {
  const fields = added.map(({ name, schema }) => [name, Type.Optional(schema)])
  return Type.Object({ ...CORE_FIELDS, ...Object.fromEntries(fields) })
}

/** This node at a glance. */
export async function statusJson(context: HttpContext) {
  const added = await Promise.all(
    context.features.status.map(async (field) => [field.name, await field.read()]),
  )
  const { catalog, config, consensus, readiness, version } = context
  const status = consensus.status()
  const serviceFiles = context.files?.() ?? null
  const dns = context.dnsAddress?.() ?? null
  return {
    node: config.node.name,
    cluster: config.cluster.name,
    clusterId: status.clusterId,
    leader: nodeName(context, status.leader),
    term: status.term,
    role: status.role,
    ready: readiness.ready(),
    version,
    catalog: catalog.digest(),
    ...(dns === null ? {} : { dns }),
    ...feedJson(context, status),
    ...Object.fromEntries(added),
    ...(serviceFiles === null ? {} : { serviceFiles }),
    ...(status.failure === null ? {} : { failure: status.failure }),
    ...(status.diskFull === null ? {} : { diskFull: status.diskFull }),
  }
}

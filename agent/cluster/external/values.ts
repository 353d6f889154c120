import { LIMITS } from '../../../discovery/catalog/limits.ts'
import {
  readCheck,
  readFields,
  readLocality,
  readMeta,
  readService,
  readText,
} from '../../../discovery/catalog/shapes.ts'
import type { DeclaredNode, HealthCheck, ServiceInstance } from '../../../discovery/catalog/types.ts'

/** What is declared about a node itself. */
export type ExternalHost = Pick<
  DeclaredNode,
  'name' | 'uuid' | 'address' | 'taggedAddresses' | 'meta' | 'locality'
>

/** An external service. With `tagsOnly` it is never shown: it asks the agent that has this service to take its tags. */
export type ExternalService = ServiceInstance & { readonly tagsOnly?: true }

/** A declaration as the value of its key (JSON). */
export function encodeDeclaration(value: ExternalHost | ExternalService | HealthCheck): Uint8Array {
  return Buffer.from(JSON.stringify(value))
}

/** Reads the value of an external node. @throws CatalogError `CAT_INVALID`, SyntaxError */
export function decodeHost(value: Uint8Array): ExternalHost {
  return readHost(parse(value))
}

/** Checks the bounds of an external node. @throws CatalogError `CAT_INVALID` naming the field */
export function readHost(value: unknown): ExternalHost {
  const fields = readFields(value, 'a node')
  return {
    name: readText(fields.name, 1, LIMITS.nodeNameChars, 'the name of a node'),
    uuid: readText(fields.uuid, 0, LIMITS.peerIdChars, 'the id of a node'),
    address: readText(fields.address, 0, LIMITS.addressChars, 'the address of a node'),
    taggedAddresses: readMeta(fields.taggedAddresses, 'the tagged addresses of a node'),
    meta: readMeta(fields.meta, 'the meta of a node'),
    ...readLocality(fields, 'node:'),
  }
}

/** Reads the value of an external service. @throws CatalogError `CAT_INVALID`, SyntaxError */
export function decodeService(value: Uint8Array): ExternalService {
  const fields = readFields(parse(value), 'a service')
  const service = readService(fields)
  return fields.tagsOnly === true ? { ...service, tagsOnly: true } : service
}

/** Reads the value of an external check. @throws CatalogError `CAT_INVALID`, SyntaxError */
export function decodeCheck(value: Uint8Array): HealthCheck {
  return readExternalCheck(parse(value))
}

/** Checks the bounds of an external check. @throws CatalogError `CAT_INVALID` naming the field */
export function readExternalCheck(value: unknown): HealthCheck {
  const check = readCheck(value)
  const { definition } = readFields(value, 'a check')
  return definition === undefined ? check : { ...check, definition: readFields(definition, 'a definition') }
}

function parse(value: Uint8Array): unknown {
  return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(value))
}

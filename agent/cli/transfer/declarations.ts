import { textToKey } from '../../../consensus/client.ts'
import { type ExternalKey, parseExternalKey } from '../../cluster/external/keys.ts'
import { decodeCheck, decodeHost, decodeService } from '../../cluster/external/values.ts'
import { nodeServiceJson } from '../../http/consul/json.ts'
import type { ApiClient } from '../api-client.ts'
import { record, records } from '../client-command.ts'
import type { TransferEntry } from './entries.ts'

/** A node must be there before its services, and a service before its checks. */
const ORDER: readonly ExternalKey['kind'][] = ['node', 'service', 'check']
const NO_INDEXES = { createIndex: 0, modifyIndex: 0 }

/**
 * Declares the nodes, services and checks among these entries. Exports of version 0.1.0 have them as keys. Answers how many there are
 * now, and for each of the others why not.
 * @throws CliError if the agent does not answer
 */
export async function importDeclarations(
  api: ApiClient,
  entries: readonly TransferEntry[],
): Promise<{ readonly declared: number; readonly refused: readonly string[] }> {
  let declared = 0
  const refused: string[] = []
  for (const kind of ORDER) {
    for (const { key, value } of entries) {
      const about = parseExternalKey(textToKey(key))
      if (about?.kind !== kind) continue
      const why = await declare(api, about, Buffer.from(value, 'base64'))
      if (why === null) declared++
      else refused.push(`${key}: ${why}`)
    }
  }
  return { declared, refused }
}

/** Answers why it could not be declared; null if it was. */
async function declare(api: ApiClient, about: ExternalKey, value: Uint8Array): Promise<string | null> {
  let body: string
  try {
    body = JSON.stringify([operationOf(about, value)])
  } catch (error) {
    return (error as Error).message
  }
  const response = await api.send('/v1/txn', { method: 'PUT', body: Buffer.from(body) })
  if (response.status === 200) return null
  if (response.status !== 409) return api.refusal(response).message
  return String(records(record(api.parse(response.body)).Errors)[0]?.What)
}

/** The operation of a transaction (Consul transaction API). @throws CatalogError, SyntaxError if the value is no declaration */
function operationOf({ kind, node }: ExternalKey, value: Uint8Array): object {
  const Verb = 'set'
  if (kind === 'service') {
    return { Service: { Verb, Node: node, Service: nodeServiceJson(decodeService(value), NO_INDEXES) } }
  }
  if (kind === 'check') {
    const { id, name, status, notes, output, serviceId, type, definition } = decodeCheck(value)
    const named = { Node: node, CheckID: id, Name: name, ServiceID: serviceId, Type: type }
    return {
      Check: {
        Verb,
        Check: { ...named, Status: status, Notes: notes, Output: output, Definition: definition },
      },
    }
  }
  const { name, uuid, address, taggedAddresses, meta } = decodeHost(value)
  return {
    Node: {
      Verb,
      Node: { ID: uuid, Node: name, Address: address, TaggedAddresses: taggedAddresses, Meta: meta },
    },
  }
}

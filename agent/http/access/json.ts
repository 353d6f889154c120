import { hash } from 'node:crypto'
import { ANONYMOUS_SECRET } from '../../security/access/known-callers.ts'
import { BUILT_IN_TOKEN } from '../../security/access/state/built-in.ts'
import type { Directory } from '../../security/access/state/directory.ts'
import type { AccessRole, Grants, Indexes, Policy, Token } from '../../security/access/state/records.ts'
import { HIDDEN } from '../../security/access/state/records.ts'

/** A policy as Consul shows it. */
export function policyJson(policy: Policy & Indexes): object {
  const { id, name, description, rules, written, datacenters } = policy
  return stamped(policy, {
    ID: id,
    Name: name,
    Description: description,
    Rules: written ?? rules,
    Datacenters: unlessEmpty(datacenters),
  })
}

/** A role as Consul shows it. */
export function roleJson(role: AccessRole & Indexes, directory: Directory): object {
  return stamped(role, { ID: role.id, Name: role.name, ...grantsJson(role, directory) })
}

/** A token as Consul shows it, without its secret. */
export function tokenJson(token: Token & Indexes, directory: Directory): object {
  return stamped(token, {
    AccessorID: token.id,
    SecretID: token.id === BUILT_IN_TOKEN.default ? ANONYMOUS_SECRET : HIDDEN,
    ...grantsJson(token, directory),
    Roles: linksJson(token.roles, directory.records.role),
    Local: token.local,
    ExpirationTime: token.expiresAt === 0 ? undefined : new Date(token.expiresAt).toJSON(),
    CreateTime: new Date(token.createdAt).toJSON(),
  })
}

function grantsJson({ description, policies, identities }: Grants, { records }: Directory): object {
  const { service, node } = Object.groupBy(identities, ({ kind }) => kind)
  return {
    Description: description,
    Policies: linksJson(policies, records.policy),
    ServiceIdentities: service?.map(({ name, datacenters }) => ({
      ServiceName: name,
      Datacenters: unlessEmpty(datacenters),
    })),
    NodeIdentities: node?.map(({ name, datacenters }) => ({ NodeName: name, Datacenter: datacenters[0] })),
  }
}

function linksJson(
  ids: readonly string[],
  known: ReadonlyMap<string, Policy | AccessRole>,
): readonly object[] | undefined {
  return unlessEmpty(ids.flatMap((id) => known.get(id) ?? []).map(({ id, name }) => ({ ID: id, Name: name })))
}

function unlessEmpty<T>(list: readonly T[]): readonly T[] | undefined {
  return list.length === 0 ? undefined : list
}

function stamped({ createIndex, modifyIndex }: Indexes, json: object): object {
  const Hash = hash('sha256', JSON.stringify(json), 'base64')
  return { ...json, Hash, CreateIndex: createIndex, ModifyIndex: modifyIndex }
}

import { hash } from 'node:crypto'
import { LIMITS } from './limits.ts'
import { holds } from './node-facts.ts'
import type { CatalogInstance, HealthCheck, NodeFacts, NodeRecord, ServiceInstance } from './types.ts'
import { wishEntries } from './wishes.ts'

/** The label, or the tag before its "=", by which a service names the facts that it needs on its node. */
export const REQUIRES = 'constellation.requires'
/** Completes a sentence that begins with the label. */
export const REQUIRES_RULE =
  'must be warp, tailscale, public_ipv4, public_ipv6 or network:NAME, with commas between them'

const TYPE = 'requirement'
const FACT_NAME = /^(warp|tailscale|public_ipv[46]|network:[a-z0-9][a-z0-9._-]{0,62})$/
/** No output is longer, and none needs an escape in JSON. */
const OUTPUT_BYTES_MAX = 128

/** The check of each instance under the latest facts. An unchanged check stays the same object, so it is not hashed again. */
const checksMade = new WeakMap<
  ServiceInstance,
  { readonly facts: NodeFacts | undefined; readonly check: HealthCheck | null }
>()

/** The names of facts in the value of the label, in lower case; null if one of them cannot be a fact. */
export function parseRequirements(text: string): readonly string[] | null {
  const names = text
    .split(',')
    .map((name) => name.trim().toLowerCase())
    .filter((name) => name !== '')
  return names.every((name) => FACT_NAME.test(name)) ? names : null
}

/**
 * The record with one more check for each instance that requires something of its node. It is an ordinary check, so every view
 * obeys it, also on agents that know nothing of facts.
 */
export function withRequirements(record: NodeRecord): NodeRecord {
  const { facts } = record
  let checks: Map<string, HealthCheck> | undefined
  for (const service of record.services.values()) {
    let made = checksMade.get(service)
    if (made === undefined || made.facts !== facts) {
      made = { facts, check: requirementCheck(service, facts) }
      checksMade.set(service, made)
    }
    if (made.check === null) continue
    checks ??= new Map(record.checks)
    checks.set(made.check.id, made.check)
  }
  return checks === undefined ? record : Object.freeze({ ...record, checks })
}

/** The most room that the check of an instance takes in a record, whatever the facts are; 0 if it requires nothing. */
export function requirementBytes(service: ServiceInstance): number {
  const check = requirementCheck(service, undefined)
  return check === null
    ? 0
    : Buffer.byteLength(JSON.stringify({ ...check, output: '' })) + 1 + OUTPUT_BYTES_MAX
}

/** Whether the node of an instance lacks something that the instance requires. */
export function lacksRequirement({ checks }: Pick<CatalogInstance, 'checks'>): boolean {
  return checks.some(({ type, status }) => type === TYPE && status === 'critical')
}

function requirementCheck(service: ServiceInstance, facts: NodeFacts | undefined): HealthCheck | null {
  const names = parseRequirements(requiredTexts(service).join(','))
  if (names?.length === 0) return null
  // A misspelt requirement fails: otherwise the service would get traffic where it must not.
  const problem = names === null ? `${REQUIRES} ${REQUIRES_RULE}` : firstUnmet(names, facts)
  const id = `_requires:${service.id}`
  return Object.freeze({
    id: id.length <= LIMITS.idChars ? id : `_requires#${hash('sha256', service.id)}`,
    name: REQUIRES,
    status: problem === null ? 'passing' : 'critical',
    notes: '',
    output: problem ?? 'This node has all that the service requires',
    serviceId: service.id,
    type: TYPE,
    interval: '',
    timeout: '',
  })
}

/** Returns every value of `constellation.requires`, labels first. Requirements add up, so a label does not override a tag. */
function requiredTexts({ labels = {}, tags }: ServiceInstance): readonly string[] {
  const labelsAsTags = Object.entries(labels).map(([label, value]) => `${label}=${value}`)
  return wishEntries({ tags: [...labelsAsTags, ...tags] }).flatMap(([key, value]) =>
    key === REQUIRES ? [value] : [],
  )
}

function firstUnmet(names: readonly string[], facts: NodeFacts = {}): string | null {
  const name = names.find((each) => !holds(facts[each]))
  if (name === undefined) return null
  return name in facts
    ? `${name} is broken on this node; see constellation members -v`
    : `${name} is not set up for the agent of this node`
}

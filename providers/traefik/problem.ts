import type { CatalogInstance } from '../../discovery/catalog/types.ts'
import { suggest } from '../../runtime/suggest.ts'

/**
 * Why the document lacks something that an operator may expect. `label`: a label has a mistake.
 * `unused`: a label has no effect. `link`: a router without a service. `conflict`: several instances define one object
 * differently. `reference`: an object names another that is not there. `invalid`: Traefik would reject the document with it.
 * `version`: the configured Traefik does not know a field. `unreachable`: other nodes cannot reach the port of an instance.
 * `refused`: the object is in the document, and Traefik disables it. `doubt`: Traefik takes it, but it hardly does what is meant.
 * `hidden`: the router of a project is in the document, and that of another service gets its requests.
 * `forbidden`: a label leads to an agent, or to loopback without consent. `loopback`: it leads to loopback, and no consent is asked.
 * `unencrypted`: Traefik would send clear text to another host, which `providers.reach.tunnels_only` forbids.
 */
type TraefikProblemCode =
  | 'label'
  | 'unused'
  | 'link'
  | 'conflict'
  | 'reference'
  | 'invalid'
  | 'refused'
  | 'doubt'
  | 'hidden'
  | 'version'
  | 'unreachable'
  | 'forbidden'
  | 'loopback'
  | 'unencrypted'

/** A problem with the labels of one instance. */
export interface TraefikProblem {
  readonly code: TraefikProblemCode
  readonly service: string
  readonly node: string
  readonly instance: string
  /** The label at fault, or the object, written like a label. */
  readonly label: string
  /** A sentence for the operator. */
  readonly message: string
}

/** A problem of `instance`. The sentence begins with the instance and the label. */
export function problem(
  code: TraefikProblemCode,
  instance: CatalogInstance,
  label: string,
  what: string,
): TraefikProblem {
  const { service, node } = instance
  return {
    code,
    service: service.name,
    node: node.record.name,
    instance: service.id,
    label,
    message: `${instancePrefix(service.name, node.record.name)}${label} ${what}`,
  }
}

function instancePrefix(service: string, node: string): string {
  return `service ${JSON.stringify(service)} on node ${JSON.stringify(node)}: `
}

/** Returns the message of a problem from its label on, for output that names the instance elsewhere. */
export function messageWithoutInstance({ service, node, message }: TraefikProblem): string {
  return message.slice(instancePrefix(service, node).length)
}

// The API returns problems as they are, and the two mistakes below have the code `label` there, like all other mistakes in labels. So
// they are recognised by their text, and only in this file.

/** What is wrong with the port label if neither the label nor the service has a port. */
export const PORT_MISSING = 'is missing and the service has no port: give one of the two'

/** Tells whether a problem reports `PORT_MISSING`. */
export function isPortMissing({ message }: TraefikProblem): boolean {
  return message.includes(PORT_MISSING)
}

const NO_FIELD = 'has no field'
const ALLOWED = 'allowed are'
const UNKNOWN_FIELD = new RegExp(String.raw`${NO_FIELD} "(\w+)"; ${ALLOWED} ([\w, ]+)\.`)

/** Says what is wrong with a label that names an unknown field. */
export function unknownFieldText(field: string, allowed: readonly string[]): string {
  return `${NO_FIELD} ${JSON.stringify(field)}; ${ALLOWED} ${allowed.join(', ')}`
}

/** Shortens a message with an `unknownFieldText` for findings and the web UI: the likely field replaces the list of all fields. */
export function withGuess(message: string): string {
  return message.replace(UNKNOWN_FIELD, (whole, field: string, allowed: string) => {
    const meant = suggest(field, allowed.split(', '))
    return meant === null ? whole : `${NO_FIELD} "${field}"; did you mean "${meant}"?`
  })
}

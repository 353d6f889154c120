import type { CatalogInstance } from '../../discovery/catalog/types.ts'
import type { LabelHints } from './errors.ts'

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
export interface TraefikProblem extends LabelHints {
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
  { brief, ...hints }: LabelHints = {},
): TraefikProblem {
  const { service, node } = instance
  const start = `${instancePrefix(service.name, node.record.name)}${label} `
  return {
    code,
    service: service.name,
    node: node.record.name,
    instance: service.id,
    label,
    message: start + what,
    ...hints,
    ...(brief && { brief: start + brief }),
  }
}

function instancePrefix(service: string, node: string): string {
  return `service ${JSON.stringify(service)} on node ${JSON.stringify(node)}: `
}

/** Returns the message of a problem from its label on, for output that names the instance elsewhere. */
export function messageWithoutInstance({ service, node, message }: TraefikProblem): string {
  return message.slice(instancePrefix(service, node).length)
}

/** Returns the problem with its shorter message, if it has one. Findings and the web UI show that. */
export function briefly(full: TraefikProblem): TraefikProblem {
  return { ...full, message: full.brief ?? full.message }
}

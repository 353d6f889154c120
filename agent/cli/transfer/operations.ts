import { isObject } from '../../../runtime/json.ts'
import { suggest } from '../../../runtime/suggest.ts'
import { foldName } from '../../http/base/fields.ts'
import { CliError } from '../errors.ts'
import { parseJsonInput } from '../input.ts'

/** The fields of an object, each with its own fields; null where the agent judges the value. */
interface Shape {
  readonly [field: string]: Shape | null
}

/** What a read answers may be written back, so the fields of answers are allowed too (Consul transaction API). */
const COMMON = 'CreateIndex ModifyIndex Namespace Partition PeerName'
const LOCALITY = fields('Region Zone')
const DEFINITION =
  fields(`HTTP Header Method Body DisableRedirects TLSServerName TLSSkipVerify TCP TCPUseTLS UDP GRPC GRPCUseTLS
  H2PING H2PingUseTLS OSService ScriptArgs Args DockerContainerID Shell AliasNode AliasService TTL OutputMaxSize SessionName
  Interval Timeout DeregisterCriticalServiceAfter IntervalDuration TimeoutDuration DeregisterCriticalServiceAfterDuration`)
const OPERATION: Shape = {
  KV: fields(`Verb Key Value Flags Index Session LockIndex ${COMMON}`),
  Node: {
    Verb: null,
    Node: { ...fields(`ID Node Address Datacenter TaggedAddresses Meta ${COMMON}`), Locality: LOCALITY },
  },
  Service: {
    ...fields('Verb Node'),
    Service: {
      ...fields(`ID Service Tags Address Port Ports Meta TaggedAddresses EnableTagOverride Kind SocketPath Proxy Connect
        ContentHash Datacenter ${COMMON}`),
      Locality: LOCALITY,
      Weights: fields('Passing Warning'),
    },
  },
  Check: {
    Verb: null,
    Check: {
      ...fields(`Node CheckID ID Name Status Notes Output ServiceID ServiceName ServiceTags Type Interval Timeout
      ExposedPort ${COMMON}`),
      Definition: DEFINITION,
    },
  },
}

/**
 * Reads the operations of a transaction from a file. The API ignores unknown fields, as Consul does, so there a `set` with a misspelt
 * `Value` empties its key. Here that is a mistake.
 * @throws CliError `CLI_FAILED` that names the operation by its number, from 1
 */
export function parseOperations(text: string, source: string): readonly unknown[] {
  const parsed = parseJsonInput(text, source)
  if (!Array.isArray(parsed)) throw new CliError('CLI_FAILED', `${source} is not a JSON array of operations`)
  for (const [i, operation] of parsed.entries()) {
    const problem = mistakeIn(operation, OPERATION, 'it') ?? severalKinds(operation)
    if (problem !== null)
      throw new CliError('CLI_FAILED', `${source}: operation ${i + 1}: ${problem} Nothing was written`)
  }
  return parsed
}

/** A sentence on the first mistake in an object; null without one. */
function mistakeIn(value: unknown, shape: Shape, what: string): string | null {
  if (!isObject(value)) return `${what} must be an object.`
  const names = Object.keys(shape)
  const seen = new Set<string>()
  for (const [written, each] of Object.entries(value)) {
    const name = names.find((known) => foldName(known) === foldName(written))
    if (name === undefined) {
      const better = suggest(written, names)
      const hint = better === null ? `allowed: ${names.join(', ')}.` : `did you mean "${better}"?`
      return `unknown field ${JSON.stringify(written.slice(0, 200))}; ${hint}`
    }
    if (seen.has(name)) return `"${name}" is given twice.`
    seen.add(name)
    if (/(?:Index|Flags|Port)$/.test(name) && typeof each === 'string')
      return `write ${name} as digits without quotes.`
    const inner = shape[name]
    const mistake = inner && each !== null ? mistakeIn(each, inner, name) : null
    if (mistake !== null) return mistake
  }
  return null
}

/** The agent would carry out only one of them. */
function severalKinds(operation: object): string | null {
  const kinds = Object.entries(operation).flatMap(([kind, value]) => (value === null ? [] : [kind]))
  return kinds.length > 1 ? `${kinds.join(' and ')} need an operation each.` : null
}

function fields(names: string): Shape {
  return Object.fromEntries(names.split(/\s+/).map((name) => [name, null]))
}

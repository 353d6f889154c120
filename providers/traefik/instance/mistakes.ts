import { LabelError, type LabelHints } from '../errors.ts'
import { childObject, type JsonObject, objectAt } from '../syntax/json.ts'
import { isConfigLabel, type Labels, parseLabels } from '../syntax/labels.ts'
import { dynamicConfiguration } from '../syntax/schema.ts'
import type { SchemaNode } from '../syntax/schema-node.ts'

/** A label that cannot be used. */
export interface Mistake {
  /** Set if the label is well formed, and leads where labels must not. */
  readonly code?: 'forbidden' | 'unencrypted'
  readonly label: string
  readonly message: string
  readonly hints?: LabelHints
  /**
   * What cannot stand without the label: an object ("http.routers.web"), or a protocol ("http") if the label does not show
   * which object it means. Null if the label goes alone.
   */
  readonly spoils: string | null
  /** It contradicts another label, so none of its object could be read. */
  readonly hidesOthers?: true
}

/** The labels of an instance, read as far as they can be. */
interface Reading {
  /** It also has the spoilt objects, so that no default takes their place. */
  readonly config: JsonObject
  readonly mistakes: readonly Mistake[]
  /** Labels that the configured Traefik does not know, and that protect nothing. */
  readonly tooNew: readonly Omit<Mistake, 'spoils'>[]
}

/** Name of the middleware that is always in the document. */
export const SENTINEL = 'constellation-noop'

const NAME_CHARS_MAX = 200
/** Without these a route could lose its authentication, so a Traefik that lacks them must not get the rest. */
const PROTECTING = /^traefik\.http\.(services\.[^.]+\.middlewares|routers\.[^.]+\.parentrefs)/i
const GUARD_OF_ROUTER = /^traefik\.(?:[^.]*\.)?routers?\.([^.]+)\.(middlewares|tls\.options)\b/
/** The fields that decide neither who gets in nor where a request goes, by kind. */
const HARMLESS: Readonly<Record<string, RegExp>> = {
  routers: /^observability\b/i,
  services: /^loadbalancer\.(sticky|(passive)?healthcheck|strategy|responseforwarding|passhostheader)\b/i,
  middlewares: /^(compress|retry|circuitbreaker|headers\.customresponseheaders)\b/i,
}

/** Reads the labels for Traefik `release`, and sets aside those with a mistake. */
export function readLabels(labels: Labels, release: string): Reading {
  const all = new Map([...labels].filter(([label]) => isConfigLabel(label)))
  const whole = attempt(all, release)
  if (!(whole instanceof LabelError)) return whole
  const errors: Omit<Mistake, 'spoils'>[] = []
  for (const [label, value] of all) {
    const alone = attempt(new Map([[label, value]]), release)
    if (!(alone instanceof LabelError)) continue
    errors.push({ label, message: alone.message, hints: alone.hints })
    all.delete(label)
  }
  // Labels that are right one by one may contradict each other, but only within their object.
  for (const group of Map.groupBy(all, ([label]) =>
    label.toLowerCase().split(/[.[]/, 4).join('.'),
  ).values()) {
    const together = attempt(new Map(group), release)
    if (!(together instanceof LabelError)) continue
    errors.push({ label: together.label, message: together.message, hidesOthers: true })
    for (const [label] of group) all.delete(label)
  }
  const rest = read(all, release)
  const mistakes = errors.map((error) => ({ ...error, spoils: spoil(rest.config, error) }))
  return { ...rest, mistakes }
}

/**
 * Finds labels such as `traefik.https.routers.admin.middlewares`. Traefik passes over them, and serves the router of `config`
 * without what they ask for.
 */
export function misplacedGuards(labels: Labels, config: JsonObject): readonly Mistake[] {
  const routers = Object.entries(objectAt(objectAt(config, 'http'), 'routers'))
  return [...labels.keys()].flatMap((label) => {
    const [, name, field] = GUARD_OF_ROUTER.exec(label.toLowerCase()) ?? []
    if (name === undefined || isConfigLabel(label)) return []
    const [meant, router] = routers.find(([each]) => each.toLowerCase() === name) ?? []
    const given = field === 'middlewares' ? objectAt(router).middlewares : objectAt(router, 'tls').options
    if (meant === undefined || given !== undefined) return []
    return [{ label, message: 'must begin with traefik.http.routers', spoils: `http.routers.${meant}` }]
  })
}

function attempt(labels: Labels, release: string): Reading | LabelError {
  try {
    return read(labels, release)
  } catch (error) {
    if (error instanceof LabelError) return error
    throw error
  }
}

function read(labels: Labels, release: string): Reading {
  const tooNew: Omit<Mistake, 'spoils'>[] = []
  const config = parseLabels(labels, {
    release,
    onTooNew: ({ label, since }) => {
      const message = `needs Traefik ${since}, configured is ${release}`
      if (PROTECTING.test(label)) throw new LabelError(label, `${message}, and may protect the service`)
      tooNew.push({ label, message })
    },
  })
  for (const label of labels.keys()) {
    const fault = nameFault(label)
    if (fault !== null) throw new LabelError(label, fault)
  }
  return { config, mistakes: [], tooNew }
}

function nameFault(label: string): string | null {
  const name = label.split('.')[3] ?? ''
  if (name.includes('@')) return 'must not hold "@" in its name: what follows it names another provider'
  if (name.length > NAME_CHARS_MAX || /[\s\p{Cc}\p{Cs}]/u.test(name)) {
    return `must have a name without spaces of at most ${NAME_CHARS_MAX} characters`
  }
  const isSentinel = name === SENTINEL && /^traefik\.http\.middlewares\./i.test(label)
  return isSentinel ? 'is the name of a middleware that is always there: choose another' : null
}

/** Finds {@link Mistake.spoils}, and adds the object to `config` if no other label has declared it. */
function spoil(config: JsonObject, { label, hidesOthers }: Omit<Mistake, 'spoils'>): string | null {
  const [, protocol = '', writtenKind = '', writtenName = '', ...fields] = label.split('.')
  const section = protocol.toLowerCase()
  const kinds = childObject(config, section)
  const meant = writtenName.replace(/[@[].*/s, '').trim()
  const kind = kindMeant(section, writtenKind, meant, fields[0]?.split('[', 1)[0] ?? '')
  if (kind === undefined) return section
  const objects = childObject(kinds, kind)
  const name = Object.keys(objects).find((each) => each.toLowerCase() === meant.toLowerCase()) ?? meant
  const object = childObject(objects, name)
  if (!hidesOthers && nameFault(label) === null && HARMLESS[kind]?.test(fields.join('.'))) {
    if (kind === 'services') childObject(object, 'loadBalancer')
    if (Object.keys(object).length > 0) return null
  }
  return `${section}.${kind}.${name}`
}

/** The kind of object that a label is meant for; undefined if its parts do not show that. */
function kindMeant(section: string, kind: string, name: string, field: string): string | undefined {
  const kinds = dynamicConfiguration.fields.get(section)?.schema
  if (kinds?.kind !== 'struct' || name === '' || field === '') return undefined
  const written = kinds.fields.get(kind.toLowerCase())
  if (written === undefined) {
    // As in traefik.http.router.web.rule.
    const initial = kind.charAt(0).toLowerCase()
    return [...kinds.fields.values()].find((each) => each.name[0] === initial && has(each.schema, field))
      ?.name
  }
  if (has(written.schema, field)) return written.name
  // The name is missing in traefik.http.routers.tls.options, and the kind is wrong in traefik.http.services.web.tls.
  const isOfAnyRouter = has(kinds.fields.get('routers')?.schema, written.name === 'routers' ? name : field)
  return isOfAnyRouter ? undefined : written.name
}

function has(objects: SchemaNode | undefined, field: string): boolean {
  return objects?.kind === 'map' && objects.of.kind === 'struct' && objects.of.fields.has(field.toLowerCase())
}

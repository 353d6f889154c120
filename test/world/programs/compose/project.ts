import { existsSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { parse } from 'yaml'
import type { Model, ModelService } from '../../../../providers/projects/runner/plan/model.ts'
import { isObject } from '../../../../runtime/json.ts'
import { ComposeFailure, demandOnly, refuse } from './failure.ts'
import { completed, type Fields, longForms, mapValues, type Scope } from './service.ts'
import { interpolate, readEnvFile, type Variables } from './variables.ts'

/** What Compose has read, in the form that `config` prints. */
export interface Project extends Model {
  readonly name: string
}

type Section = 'networks' | 'volumes' | 'secrets' | 'configs'

/** By section, the keys that a service refers to. */
const REFERENCES: Readonly<Record<Section, (service: ModelService) => readonly string[]>> = {
  networks: ({ networks = {} }) => Object.keys(networks),
  volumes: ({ volumes = [] }) => volumes.flatMap(({ type, source }) => (type === 'volume' && source) || []),
  secrets: ({ secrets = [] }) => secrets.map(({ source }) => source),
  configs: ({ configs = [] }) => configs.map(({ source }) => source),
}
/** The lists that a later file replaces as a whole. */
const REPLACED = ['command', 'entrypoint', 'test']

/** Interpolates and merges the texts of Compose files, and drops what no active service uses. @throws ComposeFailure */
export function loadProject(
  given: string | undefined,
  texts: readonly string[],
  folder: string,
  env: Variables,
  envFiles: readonly string[] = [],
): Project {
  const read = envFiles.length > 0 ? envFiles : [`${folder}/.env`].filter((file) => existsSync(file))
  const ofFiles: Record<string, string> = {}
  for (const file of read) Object.assign(ofFiles, readEnvFile(file, { ...ofFiles, ...env }))
  const name = given ?? env.COMPOSE_PROJECT_NAME ?? ofFiles.COMPOSE_PROJECT_NAME ?? posix.basename(folder)
  const variables = {
    ...ofFiles,
    ...env,
    COMPOSE_PROJECT_NAME: name,
  }
  const scope = { folder, variables }
  const whole = texts
    .map((text) => readFile(text, scope))
    .reduce((base, over) => merged(base, over) as Fields)
  const profiles = (variables as Variables).COMPOSE_PROFILES?.split(',') ?? []
  const active = Object.entries(whole.services as Record<string, ModelService>).filter(
    ([, service]) =>
      (service.profiles as string[] | undefined)?.some((each) => profiles.includes(each)) ?? true,
  )
  const services = mapValues(Object.fromEntries(active), (service) => completed(service, scope))
  const project: Fields = Object.fromEntries(Object.entries(whole).filter(([key]) => key.startsWith('x-')))
  for (const [key, service] of Object.entries(services)) {
    const missing = Object.keys(service.depends_on ?? {}).find((other) => !(other in services))
    if (missing !== undefined) throw invalid(key, `depends on undefined service "${missing}"`)
    for (const section of Object.keys(REFERENCES) as Section[]) {
      const declared = { ...(section === 'networks' && { default: null }), ...(whole[section] as Fields) }
      for (const used of REFERENCES[section](service)) {
        if (!(used in declared)) throw invalid(key, `refers to undefined ${section.slice(0, -1)} ${used}`)
        const { file, ...fields } = ((declared as Fields)[used] ?? {}) as Fields
        const entry = {
          name: fields.external ? used : `${name}_${used}`,
          ...(section === 'networks' && { ipam: {} }),
          ...fields,
          ...(file !== undefined && { file: posix.resolve(folder, String(file)) }),
          ...(isObject(fields.driver_opts) && { driver_opts: mapValues(fields.driver_opts, String) }),
        }
        project[section] = { ...(project[section] as Fields), [used]: entry }
      }
    }
  }
  return { ...project, name, services }
}

function readFile(text: string, scope: Scope): Fields {
  if (/!(reset|override)\b/.test(text)) refuse('a tag of YAML')
  // Go's YAML reads a number with a leading zero as octal.
  const written = parse(text.replace(/(?<=\bmode: )0(?=\d)/g, '0o'), { merge: true })
  const { include = [], ...file } = interpolated(written, scope.variables, []) as Fields
  const extensions = Object.keys(file).filter((key) => key.startsWith('x-'))
  demandOnly(file, ['name', 'services', ...Object.keys(REFERENCES), ...extensions], 'a file')
  const services = (file.services ?? {}) as Record<string, Fields>
  const own = { ...file, services: mapValues(services, (service) => longForms(service, scope)) }
  return (include as unknown[]).reduce<Fields>(
    (all, name) => merged(included(name, scope), all) as Fields,
    own,
  )
}

function included(name: unknown, scope: Scope): Fields {
  if (typeof name !== 'string' || name.includes('/'))
    refuse('an include from another folder, or with options')
  return readFile(readFileSync(`${scope.folder}/${name}`, 'utf8'), scope)
}

function interpolated(value: unknown, variables: Variables, path: readonly string[]): unknown {
  if (typeof value === 'string') return interpolate(value, variables, path.join('.'))
  if (Array.isArray(value)) return value.map((item) => interpolated(item, variables, [...path, '[]']))
  return isObject(value)
    ? mapValues(value, (each, key) => interpolated(each, variables, [...path, key]))
    : value
}

function merged(base: unknown, over: unknown, key = ''): unknown {
  if (Array.isArray(base) && Array.isArray(over) && !REPLACED.includes(key)) {
    const identity = (item: Fields): unknown => (key !== 'ports' && item.target) || JSON.stringify(item)
    return [...new Map([...base, ...over].map((item) => [identity(item), item])).values()]
  }
  if (!isObject(base) || !isObject(over)) return over ?? base ?? null
  return { ...base, ...mapValues(over, (value, name) => merged(base[name], value, name)) }
}

function invalid(service: string, what: string): ComposeFailure {
  return new ComposeFailure(`service "${service}" ${what}: invalid compose project`)
}

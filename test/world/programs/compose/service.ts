/* The long forms in which `config` prints the fields of a service. */

import { existsSync } from 'node:fs'
import { posix } from 'node:path'
import type { ModelMount, ModelService } from '../../../../providers/projects/runner/plan/model.ts'
import { formatGoDuration, parseGoDuration } from '../../../../runtime/duration.ts'
import { ComposeFailure, demandOnly, refuse } from './failure.ts'
import { readEnvFile, type Variables } from './variables.ts'

/** A mapping of a Compose file. */
export type Fields = Record<string, unknown>

/** What relative paths and variables without a value refer to. */
export interface Scope {
  readonly folder: string
  readonly variables: Variables
}

const AS_WRITTEN = [
  ...['image', 'container_name', 'hostname', 'user', 'working_dir', 'restart', 'pull_policy', 'profiles'],
  ...['network_mode', 'pid', 'ipc', 'links', 'external_links', 'volumes_from', 'cgroup_parent', 'scale'],
  ...['stop_signal', 'init', 'read_only', 'privileged', 'cap_add', 'cap_drop', 'security_opt', 'dns_opt'],
]
const PORT = /^(?:(?:(\d+\.\d+\.\d+\.\d+):)?(\d*):)?(\d+)(?:\/(tcp|udp))?$/

const LONG_FORMS: Readonly<Record<string, (value: never, scope: Scope) => unknown>> = {
  command: words,
  entrypoint: words,
  environment: (value, { variables }) =>
    mapValues(mapping(value), (text, name) => (text === null ? (variables[name] ?? null) : String(text))),
  labels: (value) => mapValues(mapping(value), (text) => String(text ?? '')),
  env_file: (value) => [value].flat().map((path) => (typeof path === 'string' ? { path } : path)),
  depends_on: (value) => mapValues(mapping(value), (wish) => dependency((wish ?? {}) as Fields)),
  networks: mapping,
  ports: (all: unknown[]) => all.map(port),
  expose: (all: unknown[]) => all.map(String),
  volumes: (all: (string | ModelMount)[], { folder }) => all.map((each) => mount(each, folder)),
  secrets: (all: unknown[]) => all.map((each) => grant(each, '/run/secrets')),
  configs: (all: unknown[]) => all.map((each) => grant(each)),
  healthcheck: ({ test, ...rest }: Fields) => ({
    ...(test !== undefined && { test: typeof test === 'string' ? ['CMD-SHELL', test] : test }),
    ...mapValues(rest, (value) => (typeof value === 'string' ? duration(value) : value)),
  }),
  deploy,
  stop_grace_period: duration,
  mem_limit: bytes,
  tmpfs: (value) => [value].flat(),
  dns: (value) => [value].flat(),
  dns_search: (value) => [value].flat(),
  extra_hosts: (all: string[]) => all.map((entry) => entry.replace(/[:=]/, '=')),
}

/** Expands the short forms of a service in one file, so that it can be merged with those of other files. */
export function longForms(service: Fields, scope: Scope): Fields {
  const entries = Object.entries(service).filter(([name, value]) => !name.startsWith('x-') && value !== null)
  return mapValues(Object.fromEntries(entries), (value, name) => {
    if (AS_WRITTEN.includes(name)) return value
    return (LONG_FORMS[name] ?? refuse(`the field ${name} of a service`))(value as never, scope)
  })
}

/** Adds what a merged service implies: its default network, its dependencies, and the content of its env files. @throws ComposeFailure */
export function completed({ env_file = [], ...service }: ModelService, scope: Scope): ModelService {
  const environment: Record<string, string | null> = {}
  for (const { path, required = true } of env_file as { path: string; required?: boolean }[]) {
    const file = posix.resolve(scope.folder, path)
    if (existsSync(file)) Object.assign(environment, readEnvFile(file, scope.variables))
    else if (required)
      throw new ComposeFailure(`env file ${file} not found: stat ${file}: no such file or directory`)
  }
  Object.assign(environment, service.environment)
  const { links = [], volumes_from = [], network_mode, pid, ipc } = service
  const joined = [network_mode, pid, ipc].flatMap((mode) => /^service:(.+)/.exec(mode ?? '')?.[1] ?? [])
  const implied = [
    ...volumes_from
      .filter((from) => !from.startsWith('container:'))
      .map((from) => [from.split(':')[0], dependency({})]),
    ...[...links, ...joined].map((link) => [link.split(':')[0], dependency({ restart: true })]),
  ]
  const depends_on = { ...Object.fromEntries(implied), ...service.depends_on }
  return {
    command: null,
    entrypoint: null,
    ...(network_mode === undefined && { networks: { default: null } }),
    ...service,
    ...(Object.keys(environment).length > 0 && { environment }),
    ...(Object.keys(depends_on).length > 0 && { depends_on }),
  }
}

/** Converts each value of an object. */
export function mapValues<From, To>(
  object: Readonly<Record<string, From>>,
  convert: (value: From, key: string) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, convert(value, key)]))
}

/** A list of `NAME` or `NAME=VALUE` means the same as a mapping. */
function mapping(value: Fields | string[]): Fields {
  if (!Array.isArray(value)) return value
  return Object.fromEntries(
    value.map((entry) => entry.split(/=(.*)/s)).map(([name, text = null]) => [name, text]),
  )
}

function dependency({ restart, ...wish }: Fields): Fields {
  return { condition: 'service_started', required: true, ...wish, ...(restart === true && { restart }) }
}

function words(value: string | string[]): string[] {
  if (typeof value !== 'string') return value
  if (/[\\;&|<>]/.test(value.replace(/"[^"\\]*"|'[^']*'/g, ''))) refuse(`the command ${value}`)
  const found = value.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []
  return found.map((word) => word.replace(/"([^"]*)"|'([^']*)'/g, '$1$2'))
}

function port(written: unknown): Fields {
  const usual = { mode: 'ingress', protocol: 'tcp' }
  if (typeof written === 'object') {
    const { published, ...rest } = written as Fields
    return { ...usual, ...rest, ...(published !== undefined && { published: String(published) }) }
  }
  const [, host_ip, published, target, protocol = 'tcp'] =
    PORT.exec(String(written)) ?? refuse(`the port ${written}`)
  return {
    ...usual,
    ...(host_ip && { host_ip }),
    ...(published && { published }),
    target: Number(target),
    protocol,
  }
}

function mount(written: string | ModelMount, folder: string): ModelMount {
  const { read_only, ...long } = typeof written === 'string' ? shortMount(written) : written
  const { create_host_path, ...bind } = long.bind ?? {}
  return {
    ...long,
    ...(read_only && { read_only }),
    ...(long.type === 'bind' && { source: posix.resolve(folder, long.source ?? '') }),
    ...(long.bind && { bind: create_host_path === false ? long.bind : bind }),
    target: posix.resolve(long.target),
  }
}

function shortMount(written: string): ModelMount {
  const [source = '', target, option = 'rw'] = written.split(':')
  if (!/^r[ow]$/.test(option) || /^(~|\w$)/.test(source)) refuse(`the mount ${written}`)
  if (target === undefined) return { type: 'volume', target: source, volume: {} }
  const type = /^[./]/.test(source) ? 'bind' : 'volume'
  return { type, source, target, read_only: option === 'ro', [type]: {} }
}

function grant(written: unknown, folder?: string): Fields {
  const { mode, ...rest } =
    typeof written === 'string' ? ({ source: written } as Fields) : (written as Fields)
  return {
    ...(folder && { target: `${folder}/${rest.source}` }),
    ...rest,
    ...(mode !== undefined && { mode: typeof mode === 'number' ? `0${mode.toString(8)}` : mode }),
  }
}

function deploy({ resources = {}, ...rest }: Fields): Fields {
  demandOnly(rest, ['replicas', 'restart_policy', 'update_config', 'placement'], 'deploy')
  const amounts = ({ memory, cpus, ...others }: Fields): Fields => {
    demandOnly(others, [], 'resources')
    return {
      ...(memory !== undefined && { memory: bytes(memory) }),
      ...(cpus !== undefined && { cpus: Number(cpus) }),
    }
  }
  return { placement: {}, ...rest, resources: mapValues(resources as Record<string, Fields>, amounts) }
}

function duration(text: string): string {
  return formatGoDuration(parseGoDuration(text))
}

function bytes(size: unknown): string {
  const [, count, unit = ''] = /^(\d+)([kmg])?b?$/i.exec(String(size)) ?? refuse(`the size ${size}`)
  return String(Number(count) * 1024 ** ['', 'k', 'm', 'g'].indexOf(unit.toLowerCase()))
}

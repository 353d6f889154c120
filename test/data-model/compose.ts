/* The Compose files of the small projects. A mount's target names the data, so a container shows what it should have. */

import { hash } from 'node:crypto'
import { ADMIN_PATH } from './rigs/rig.ts'

export type Service = 'db' | 'web' | 'job'
/** A login in the labels of `db`, or in those of a further service that guards one path of `db`. */
export type LabelLogin = 'labels' | 'path'

/** What a Compose file mounts. `above` is the folder around an absolute path. A `folder` without `dir` is named like its store. */
export type Source =
  | { readonly kind: 'volume'; readonly key: string; readonly name?: string; readonly isExternal?: true }
  | { readonly kind: 'anonymous' }
  | { readonly kind: 'folder'; readonly dir?: string }
  | { readonly kind: 'path' | 'above'; readonly path: string }

export interface Mount {
  /** The id of the data in the model. */
  readonly store: string
  readonly service: Service
  readonly source: Source
  readonly isDisposable?: boolean
  readonly isReadOnly?: boolean
  /** What the user has edited its line to. */
  readonly line?: string
}

/** One state of a Compose file. */
export interface Spec {
  /** A variable of the service `web`. */
  readonly revision: number
  readonly mounts: readonly Mount[]
  /** The sources that `db` mounts at /library/0, /library/1 and so on, and that a standby excludes. They are no stores. */
  readonly libraries?: readonly string[]
  /** The content of `conf/app.ini`. With it, `db` mounts `./conf`. */
  readonly setting?: string
  /** The name of an env file of all services, which SOPS has encrypted. */
  readonly sealedEnvFile?: string
  /** `db` has an HTTP route, and writes a marker for each POST. */
  readonly isRouted?: boolean
  /** The logins before that route. */
  readonly logins?: readonly LabelLogin[]
  /** The number of their password. The first has the number 0, and is the default. */
  readonly password?: number
  /** `db` serves HTTP, and the version has a `--domain` for it. */
  readonly hasDomain?: boolean
  /** The folders of file servers that `db` mounts at /server/0 and so on, and that a standby excludes. They are no stores. */
  readonly servers?: readonly string[]
  /** A further line below the `volumes` of `db`. */
  readonly bind?: string
  /** It is in force only within one step, and the model does not know what its services find. */
  readonly isMeddled?: true
}

/** What stays the same in all files of a project. */
export interface Identity {
  readonly name: string
  readonly port: number
  /** The host on which the user has the Compose file, and deploys. */
  readonly desk: string
  /** Where the user has moved its folder. */
  folder?: string
  /** No network may span hosts when the project is split. */
  readonly hasOnlyLocalNetworks?: boolean | undefined
}

/** A volume or folder under the name that a user knows from the Compose file. */
export type Name = { readonly volume: string } | { readonly path: string }

/** The last part of each absolute path, so that another project can mount the folder above it. */
export const INNER = 'in'
export const PROJECT_LABEL = 'model.project'
export const SERVICE_LABEL = 'model.service'
/** The product counts this folder of a host neither as data nor as a shipped file. */
export const LOG_DIR = '/var/log'

/** Returns the only user with the password of this number. The login of the cluster always has the first. */
export const credentialsOf = (password = 0): string => `ann:sesame-${password}`
/** Returns the same as Traefik's `basicAuth` wants them. */
export const userOf = (password = 0): string =>
  credentialsOf(password).replace(/(?<=:).*/, (text) => `{SHA}${hash('sha1', text, 'base64')}`)
export const folderOf = ({ name, folder }: Identity): string => folder ?? `/home/admin/${name}`
export const imageOf = ({ name }: Identity): string => `localhost:5000/${name}:1`
export const siteOf = ({ name }: Identity): string => `${name}.example.com`
export const domainOf = ({ name }: Identity): string => `${name}.example.org`
/** Each service appends a line with all that it finds at its start. */
export const startsFile = ({ name }: Identity): string => `${LOG_DIR}/starts-${name}`
/** Each service runs this script at its start, if the host has it. */
export const hookFile = ({ name }: Identity): string => `${LOG_DIR}/hook-${name}`

/** Where a container finds the markers of a mount. */
export function markersDir({ store, source }: Mount): string {
  return source.kind === 'above' ? `/above/${store}/${INNER}` : `/data/${store}`
}

/** Null for a volume without a name. */
export function nameOf(project: Identity, { store, source }: Mount): Name | null {
  if (source.kind === 'volume') return { volume: source.name ?? `${project.name}_${source.key}` }
  if (source.kind === 'folder') return { path: `${folderOf(project)}/${source.dir ?? store}` }
  return 'path' in source ? { path: source.path } : null
}

export function composeFile(project: Identity, spec: Spec): string {
  const { revision, mounts, setting, sealedEnvFile, libraries = [], servers = [], bind, logins = [] } = spec
  const inLog = (file: string): string => file.replace(LOG_DIR, '/log')
  const hook = inLog(hookFile(project))
  const start = `trap 'sleep 0.3; exit' TERM; echo /data/* /data/*/* /above/* /above/*/${INNER}/* >>${inLog(startsFile(project))}`
  const serves = (name: Service): boolean => name === 'db' && Boolean(spec.isRouted || spec.hasDomain)
  const route = {
    'traefik.enable': 'true',
    [`traefik.http.routers.${project.name}.rule`]: `Host(\`${siteOf(project)}\`)`,
    [`traefik.http.services.${project.name}.loadbalancer.server.port`]: '80',
    ...(logins.includes('labels') && loginLabels(project.name, spec)),
  }
  const service = (name: Service, more: object): object => ({
    image: imageOf(project),
    command: [
      'sh',
      '-c',
      `${start}; [ ! -e ${hook} ] || . ${hook}; ${serves(name) ? 'httpd -fh /www' : 'sleep 1d'} & wait`,
    ],
    env_file: sealedEnvFile,
    labels: {
      [PROJECT_LABEL]: project.name,
      [SERVICE_LABEL]: name,
      ...(name === 'db' && spec.isRouted && route),
    },
    volumes: [
      ...mounts.filter((mount) => mount.service === name).map(mountLine),
      ...(name === 'db' ? libraries.map((source, at) => `${source}:/library/${at}`) : []),
      ...(name === 'db' ? servers.map((source, at) => `${source}:/server/${at}`) : []),
      ...(name === 'db' && bind ? [bind] : []),
      `${LOG_DIR}:/log`,
      ...(setting && name === 'db' ? ['./conf:/etc/app'] : []),
    ],
    ...more,
  })
  const hasJob = mounts.some((mount) => mount.service === 'job')
  const volumes = mounts.flatMap(({ source }) =>
    source.kind === 'volume' ? [[source.key, { name: source.name, external: source.isExternal }]] : [],
  )
  const restart = 'unless-stopped'
  // A network of its own makes each start much slower, so only the second project of a sequence has one.
  const hasNetwork = project.name.endsWith('b')
  const network = (mode: string): object => (hasNetwork ? {} : { network_mode: mode })
  // In a split project, a network spans hosts unless it has a fixed subnet and only one group uses it.
  const local = { default: { ipam: { config: [{ subnet: `10.50.${project.port % 256}.0/24` }] } } }
  const offline = project.hasOnlyLocalNetworks ? { network_mode: 'none' } : network('none')
  const file = {
    ...(hasNetwork && project.hasOnlyLocalNetworks && { networks: local }),
    services: {
      db: service('db', { ...network('bridge'), restart, ports: [`${project.port}:80`] }),
      web: service('web', { ...offline, restart, environment: { REVISION: String(revision) } }),
      ...(hasJob && { job: service('job', { ...offline, command: ['true'] }) }),
      ...(logins.includes('path') && {
        guard: { ...guardService(project, spec), ...network('bridge'), restart },
      }),
    },
    volumes: Object.fromEntries([
      ...volumes,
      ...libraries.flatMap((each) => (each.includes('/') ? [] : [[each, {}]])),
    ]),
    'x-constellation': {
      disposable: mounts.flatMap(({ isDisposable, source }) =>
        isDisposable && source.kind === 'volume' ? source.key : [],
      ),
      ...(hasJob && { services: { job: { schedule: '@yearly' } } }),
    },
  }
  return JSON.stringify(file, null, 2)
}

/** A service that only lends its labels to `db`. The model does not follow it. */
function guardService(project: Identity, spec: Spec): object {
  const router = `${project.name}-admin`
  return {
    image: imageOf(project),
    command: ['sh', '-c', 'trap exit TERM; httpd -f & wait'],
    expose: ['80'],
    labels: {
      'traefik.enable': 'true',
      [`traefik.http.routers.${router}.rule`]: `Host(\`${siteOf(project)}\`) && PathPrefix(\`${ADMIN_PATH}\`)`,
      [`traefik.http.routers.${router}.service`]: project.name,
      ...loginLabels(router, spec),
    },
  }
}

function loginLabels(router: string, { password }: Spec): Record<string, string> {
  return {
    [`traefik.http.routers.${router}.middlewares`]: `${router}-login`,
    [`traefik.http.middlewares.${router}-login.basicauth.users`]: userOf(password),
  }
}

/** The part of a mount's line before its target; empty for an anonymous volume. */
export function sourceText({ store, source }: Mount): string {
  if (source.kind === 'volume') return source.key
  if (source.kind === 'folder') return `./${source.dir ?? store}`
  if (source.kind === 'above') return source.path.slice(0, -INNER.length - 1)
  return source.kind === 'path' ? source.path : ''
}

function mountLine(mount: Mount): string {
  const { store, source, isReadOnly, line } = mount
  const target = `/${source.kind === 'above' ? 'above' : 'data'}/${store}${isReadOnly ? ':ro' : ''}`
  return line ?? (source.kind === 'anonymous' ? target : `${sourceText(mount)}:${target}`)
}

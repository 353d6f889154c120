import { formatHostPort, hostOf } from '../../../discovery/host-port.ts'
import type { EngineAddress } from '../../../providers/docker/engine/types.ts'
import type { FeatureSettings } from '../../config/feature-settings.ts'
import { parseTarget } from '../../config/host-port.ts'
import { settingsOf, unset } from '../../config/setting.ts'
import { flag, list, type ScalarKind, shaped, text } from '../../config/values.ts'

/** Where the containers of this host are read from, and what the agent may do with them. */
export interface DockerConfig {
  readonly socket: EngineAddress
  readonly exposeByDefault: boolean
  /** Address at which other hosts reach published ports; null = the host of the mesh address. */
  readonly address: string | null
  readonly routableNetworks: readonly string[]
  /** Whether the agent may restart containers. */
  readonly restart: boolean
  /** Whether the agent may start and stop containers, so that one copy runs in the cluster. */
  readonly runOnce: boolean
  /** Whether the agent runs the Compose projects that the cluster gives it. */
  readonly projects: boolean
}

/** Where Docker listens unless it was told otherwise. */
export const USUAL_SOCKET = '/var/run/docker.sock'

const feature = settingsOf((options: DockerConfig | null) => ({ isOn: options !== null }))
const docker = settingsOf((options: DockerConfig | null) => options)

const TABLE = {
  'providers.docker': feature(
    flag(),
    'false',
    'Whether the containers of this host are registered as services of this node. A mapping with the keys below means true.',
    ({ isOn }) => isOn,
  ),
  'providers.docker.socket': docker(
    engineAddress(),
    USUAL_SOCKET,
    'Socket of Docker or Podman, or the address of a proxy for it.',
    'socket',
  ),
  'providers.docker.expose_by_default': docker(
    flag(),
    'false',
    'Whether containers without the label constellation.enable or traefik.enable are services.',
    'exposeByDefault',
  ),
  'providers.docker.address': docker(
    hostAddress(),
    unset('the host of mesh.advertise'),
    'Address at which other hosts reach the ports that containers publish on all addresses.',
    'address',
  ),
  'providers.docker.routable_networks': docker(
    list(networkName()),
    '[]',
    'Networks that span hosts, such as an overlay; not an ordinary bridge. The addresses of containers in them are used for ports that are not published.',
    'routableNetworks',
  ),
  'providers.docker.restart': docker(
    flag(),
    'false',
    'Whether this agent restarts unhealthy containers with the label constellation.restart=on-unhealthy. The engine must allow it.',
    'restart',
  ),
  'providers.docker.run_once': docker(
    flag(),
    'false',
    'Whether this agent starts and stops containers with the label constellation.run-once, so that one copy runs in the cluster. The engine must allow it.',
    'runOnce',
  ),
  'providers.docker.projects': docker(
    flag(),
    'false',
    'Whether this host runs projects of `constellation deploy`. Whoever may deploy is then root here.',
    'projects',
  ),
}

/** The settings below `providers.docker`. The options are null while the source is off, which is the default. */
export const DOCKER_SETTINGS: FeatureSettings<DockerConfig | null> = {
  table: TABLE,
  read: (given) => (given.reader(TABLE)('providers.docker') ? given.fields(TABLE) : null),
  addresses: (options) => ({ advertised: options?.address ? [options.address] : [] }),
}

/** Where a container engine listens. */
function engineAddress(): ScalarKind<EngineAddress> {
  const kind = text<EngineAddress>('/PATH/TO/SOCKET or tcp://HOST:PORT', (value) => {
    if (value.startsWith('tcp://')) return { kind: 'tcp', ...parseTarget(value.slice('tcp://'.length)) }
    const path = value.startsWith('unix://') ? value.slice('unix://'.length) : value
    if (/^[a-z+]+:\/\//.test(path)) throw new Error('is not a socket or a tcp:// address')
    if (!path.startsWith('/')) throw new Error('does not start with "/"')
    if (path.includes('\0')) throw new Error('contains a NUL character')
    return { kind: 'unix', path }
  })
  return { ...kind, toText: (each) => (each.kind === 'unix' ? each.path : `tcp://${formatHostPort(each)}`) }
}

/** The name of a container network. */
function networkName(): ScalarKind<string> {
  return shaped('the name of a network', /^[A-Za-z0-9][A-Za-z0-9_.-]{0,254}$/, 'is not the name of a network')
}

/** An address at which others reach this host. */
function hostAddress(): ScalarKind<string> {
  return text('an IP address or a host name', (value) => {
    const host = hostOf(value)
    if (host === null) throw new Error('is not an IP address or a host name')
    return host
  })
}

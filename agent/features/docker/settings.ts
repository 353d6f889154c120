import type { EngineAddress } from '../../../providers/docker/types.ts'
import type { FeatureSettings } from '../../config/feature-settings.ts'
import type { Given } from '../../config/given.ts'
import { type Section, settingsOf } from '../../config/setting.ts'
import { flag, list } from '../../config/values.ts'
import { engineAddress, hostAddress, networkName } from './values.ts'

/** Where the containers of this host are read from, and what the agent may do with them. */
export interface DockerConfig {
  readonly socket: EngineAddress
  readonly exposeByDefault: boolean
  /** Address at which other hosts reach published ports; null = the host of the mesh address. */
  readonly address: string | null
  readonly routableNetworks: readonly string[]
  /** Whether the agent may restart containers. Default false. */
  readonly restart: boolean
  /** Whether the agent may start and stop containers, so that one copy runs in the cluster. Default false. */
  readonly runOnce: boolean
}

const SOCKET = '/var/run/docker.sock'

const docker = settingsOf((options: DockerConfig | null) => options)

const TABLE = {
  'providers.docker': {
    kind: flag(),
    default: 'false',
    doc: 'Whether the containers of this host are registered as services of this node. A mapping with the keys below means true.',
    read: (options) => options !== null,
  },
  'providers.docker.socket': docker(
    engineAddress(),
    SOCKET,
    'Socket of Docker or Podman, or the address of a proxy for it.',
    ({ socket }) => socket,
  ),
  'providers.docker.expose_by_default': docker(
    flag(),
    'false',
    'Whether containers without the label constellation.enable or traefik.enable are services.',
    ({ exposeByDefault }) => exposeByDefault,
  ),
  'providers.docker.address': docker(
    hostAddress(),
    'the host of mesh.advertise',
    'Address at which other hosts reach the ports that containers publish on all addresses.',
    ({ address }) => address,
  ),
  'providers.docker.routable_networks': docker(
    list(networkName()),
    '[]',
    'Networks, such as an overlay, whose container addresses other hosts can reach directly. They are used for ports that are not published.',
    ({ routableNetworks }) => routableNetworks,
  ),
  'providers.docker.restart': docker(
    flag(),
    'false',
    'Whether this agent restarts unhealthy containers with the label constellation.restart=on-unhealthy. The engine must allow it.',
    ({ restart }) => restart,
  ),
  'providers.docker.run_once': docker(
    flag(),
    'false',
    'Whether this agent starts and stops containers with the label constellation.run-once, so that one copy runs in the cluster. The engine must allow it.',
    ({ runOnce }) => runOnce,
  ),
} satisfies Section<DockerConfig | null>

/** The settings below `providers.docker`. The options are null while the source is off, which is the default. */
export const DOCKER_SETTINGS: FeatureSettings<DockerConfig | null> = {
  table: TABLE,
  read,
  addresses: (options) => ({ advertised: options?.address ? [options.address] : [] }),
}

function read(given: Given): DockerConfig | null {
  const get = given.reader<typeof TABLE>()
  if (get('providers.docker') !== true) return null
  return {
    socket: get('providers.docker.socket') ?? { kind: 'unix', path: SOCKET },
    exposeByDefault: get('providers.docker.expose_by_default') ?? false,
    address: get('providers.docker.address') ?? null,
    routableNetworks: get('providers.docker.routable_networks') ?? [],
    restart: get('providers.docker.restart') ?? false,
    runOnce: get('providers.docker.run_once') ?? false,
  }
}

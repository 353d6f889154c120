import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { duration, oneOf, path } from '../values.ts'

/** The settings below `checks`. */
export const CHECKS_SETTINGS = {
  'checks.scripts': {
    kind: oneOf(['off', 'on']),
    default: 'off',
    doc: 'Whether checks may run programs (`ScriptArgs`, `DockerContainerID`). If on, whoever may register a service can run programs as the agent. If off, such checks registered earlier are critical.',
    read: (config) => config.checks.scripts,
  },
  'checks.docker_socket': {
    kind: path(),
    default: '/var/run/docker.sock',
    doc: 'Socket of the Docker engine that runs checks in containers.',
    read: (config) => config.checks.dockerSocket,
  },
  'checks.deregister_min': {
    kind: duration('1s', '8760h'),
    default: '1m',
    doc: 'Shortest `DeregisterCriticalServiceAfter`. Shorter values are raised to it.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.checks.deregisterMinMs,
  },
} satisfies Section

/** The settings below `checks` with their defaults. */
export function checksConfig(given: Given): Config['checks'] {
  const get = given.reader<typeof CHECKS_SETTINGS>()
  return {
    scripts: get('checks.scripts') ?? 'off',
    dockerSocket: get('checks.docker_socket') ?? '/var/run/docker.sock',
    deregisterMinMs: get('checks.deregister_min') ?? 60_000,
  }
}

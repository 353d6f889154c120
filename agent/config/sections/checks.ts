import { settingsOf } from '../setting.ts'
import { duration, oneOf, path } from '../values.ts'

const setting = settingsOf((config) => config.checks)

/** The settings below `checks`. */
export const CHECKS_SETTINGS = {
  'checks.scripts': setting(
    oneOf(['off', 'on']),
    'off',
    'Whether checks may run programs (`ScriptArgs`, `DockerContainerID`). If on, whoever may register a service can run programs as the agent. If off, such checks registered earlier are critical.',
    'scripts',
  ),
  'checks.docker_socket': setting(
    path(),
    '/var/run/docker.sock',
    'Socket of the Docker engine that runs checks in containers.',
    'dockerSocket',
  ),
  'checks.deregister_min': setting(
    duration('1s', '8760h'),
    '1m',
    'Shortest `DeregisterCriticalServiceAfter`. Shorter values are raised to it.',
    'deregisterMinMs',
    { class: 'cluster', reloadable: true },
  ),
}

import { findingsOf } from '../../findings/finding.ts'

/** What can be wrong with the container engine and the labels of containers. */
export const DOCKER_CODES = {
  'docker-forbidden': {
    check: 'docker',
    severity: 'fail',
    meaning:
      'The agent may not use the socket of the container engine. For Podman, a rootless engine or a proxy the finding names another remedy.',
    remedy:
      'Run `sudo constellation setup --docker`, which gives the agent the group of the socket; a container gets the group with `--group-add`. That group is as good as root.',
  },
  'docker-missing': {
    check: 'docker',
    severity: 'fail',
    afterMs: 5000,
    meaning: '`providers.docker` is on, and no engine answers.',
    remedy:
      'Start the engine. Rootless Docker and Podman use another path: set `providers.docker.socket`. On a host without containers, set `providers.docker: false`.',
  },
  'container-label': {
    check: 'docker',
    severity: 'warn',
    dependsOn: ['docker-forbidden', 'docker-missing'],
    meaning: 'A `constellation.*` label of a container is unknown, has a wrong value or has no effect.',
    remedy:
      'Correct the label and create the container again, one host at a time; `constellation docker` shows what became of it.',
  },
} as const

/** Makes a finding with one of these codes. */
export const finding = findingsOf(DOCKER_CODES)

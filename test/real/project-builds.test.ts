// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'docker', 'docker-registry', 'htpasswd', COMPOSE]
await playInOwnNamespace(programs, () => import('./project-builds/scenario.ts'))

// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'docker', 'containerd', 'docker-registry', 'htpasswd']
await playInOwnNamespace(programs, () => import('./project-images/scenarios.ts'))

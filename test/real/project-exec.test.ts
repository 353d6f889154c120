// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'script', COMPOSE]
await playInOwnNamespace(programs, () => import('./project-exec/scenario.ts'))

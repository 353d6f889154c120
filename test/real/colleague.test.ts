// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'restic', COMPOSE]
await playInOwnNamespace(programs, () => import('./colleague/scenario.ts'))

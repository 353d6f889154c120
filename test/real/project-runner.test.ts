// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'runc', BUSYBOX, COMPOSE]
await playInOwnNamespace(programs, () => import('./project-runner/scenarios.ts'))

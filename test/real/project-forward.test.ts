// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'redis-server', 'redis-benchmark', COMPOSE]
await playInOwnNamespace(programs, () => import('./project-exec/forward-and-logs.ts'))

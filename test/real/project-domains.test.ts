// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'traefik', 'pebble', COMPOSE]
await playInOwnNamespace(programs, () => import('./project-domains/scenario.ts'))

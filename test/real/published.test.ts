// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'traefik', 'openssl', COMPOSE]
await playInOwnNamespace(programs, () => import('./published/scenario.ts'))

// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['traefik', 'pebble', 'nft', 'nsenter']
await playInOwnNamespace(programs, () => import('./certificates/http-01/order-scenarios.ts'))

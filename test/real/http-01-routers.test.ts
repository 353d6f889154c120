// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

await playInOwnNamespace(['traefik', 'pebble'], () => import('./certificates/http-01/routers-scenarios.ts'))

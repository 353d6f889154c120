// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

await playInOwnNamespace(['traefik'], () => import('./retries/drill-scenario.ts'))

// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

await playInOwnNamespace(['traefik', 'nft', 'python3', 'openssl'], () => import('./retries/scenarios.ts'))

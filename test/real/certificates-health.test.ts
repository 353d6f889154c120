// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

// An agent looks for its Traefik at port 443, which is nobody else's in a network of its own.
await playInOwnNamespace(['traefik'], () => import('./certificates/health-scenarios.ts'))

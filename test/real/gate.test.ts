// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

await playInOwnNamespace(['traefik', 'git', 'curl'], () => import('./gate/scenarios.ts'))

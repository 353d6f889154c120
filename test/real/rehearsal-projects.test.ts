// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

await playInOwnNamespace(['dockerd', 'containerd', COMPOSE], () => import('./rehearsal/projects.ts'))

// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

await playInOwnNamespace(['dockerd', 'containerd', 'restic', COMPOSE], () => import('./backups/files.ts'))

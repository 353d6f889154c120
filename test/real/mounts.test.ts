// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'restic', 'mkfs.btrfs', 'rsync', 'bindfs', COMPOSE]
await playInOwnNamespace(programs, () => import('./mounts/scenarios.ts'))

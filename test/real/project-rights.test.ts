// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'traefik', 'restic', 'git', 'mkfs.btrfs', 'rsync', COMPOSE]
await playInOwnNamespace(programs, () => import('./project-rights/scenario.ts'))

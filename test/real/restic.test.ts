// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'runc', 'restic', 'python3']
await playInOwnNamespace(programs, () => import('./restic/round-trip.ts'))

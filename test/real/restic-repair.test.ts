// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'runc', 'restic', 'sshd']
await playInOwnNamespace(programs, () => import('./restic/repair.ts'))

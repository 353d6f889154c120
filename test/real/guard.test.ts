// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'runc', BUSYBOX]
await playInOwnNamespace(programs, () => import('./docker/guard-scenarios.ts'))

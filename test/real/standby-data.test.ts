// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'runc', 'btrfs', 'rsync', BUSYBOX]
await playInOwnNamespace(programs, () => import('./pools/standby.ts'))

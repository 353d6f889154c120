// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { playInOwnNamespace } from './docker/own-namespace.ts'

const programs = [
  ...['dockerd', 'containerd', 'runc', BUSYBOX, 'btrfs', 'rsync', 'restic'],
  ...['python3', 'setfacl', 'setfattr', 'setcap', 'debugfs'],
]
await playInOwnNamespace(programs, () => import('./copiers/conformance.ts'))

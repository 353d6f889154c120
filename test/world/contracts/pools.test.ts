// @long

import { BUSYBOX } from '../../real/docker/image.ts'
import { playInOwnNamespace } from '../../real/docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'runc', 'btrfs', 'rsync', 'mkfs.ext4', BUSYBOX]
await playInOwnNamespace(programs, () => import('./pools/comparison.ts'))

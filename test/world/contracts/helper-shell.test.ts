// @long

import { playInOwnNamespace } from '../../real/docker/own-namespace.ts'

await playInOwnNamespace(['dockerd', 'containerd', 'runc'], () => import('./helpers/supervisor.ts'))

// @long
import { BUSYBOX } from '../../real/docker/image.ts'
import { COMPOSE, playInOwnNamespace } from '../../real/docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'runc', BUSYBOX, COMPOSE]
await playInOwnNamespace(programs, () => import('./compose/scenarios.ts'))

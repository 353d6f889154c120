// @long
import { BUSYBOX } from '../../real/docker/image.ts'
import { playInOwnNamespace } from '../../real/docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'runc', 'docker', BUSYBOX]
await playInOwnNamespace(programs, () => import('./docker-command/scenario.ts'))

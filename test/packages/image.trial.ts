import { BUSYBOX } from '../real/docker/image.ts'
import { playInOwnNamespace } from '../real/docker/own-namespace.ts'

const programs = ['apt-get', 'docker', 'dockerd', 'containerd', 'runc', BUSYBOX]
await playInOwnNamespace(programs, () => import('./image-scenarios.ts'))

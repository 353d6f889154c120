// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'runc', 'iptables', 'traefik', BUSYBOX]
await playInOwnNamespace(programs, () => import('./retries/container-scenarios.ts'))

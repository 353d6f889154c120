// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { playInOwnNamespace } from './docker/own-namespace.ts'

await playInOwnNamespace(['podman', 'conmon', 'runc', BUSYBOX], () => import('./docker/podman-scenarios.ts'))

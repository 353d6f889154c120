// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'docker', 'git', COMPOSE]
await playInOwnNamespace(programs, () => import('./project-builds/pushes.ts'))

// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'
import { LACKS_GIT } from './files/git-server.ts'

await playInOwnNamespace(
  ['dockerd', 'containerd', COMPOSE],
  () => import('./project-sources/scenario.ts'),
  LACKS_GIT,
)

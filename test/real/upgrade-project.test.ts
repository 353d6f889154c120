// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'
import { lacksCommit } from './upgrade/old-release.ts'

await playInOwnNamespace(
  ['dockerd', 'containerd', COMPOSE],
  () => import('./upgrade/project.ts'),
  lacksCommit('d00ce293'),
)

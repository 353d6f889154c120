// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'
import { lacksCommit } from './upgrade/old-release.ts'

await playInOwnNamespace(
  ['dockerd', 'containerd', 'btrfs', 'rsync', 'restic', COMPOSE],
  async () => {
    const { upgradeProjectsOf } = await import('./upgrade/project-data.ts')
    upgradeProjectsOf('7058a409')
  },
  lacksCommit('7058a409'),
)

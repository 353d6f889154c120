// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'restic', 'pg_dumpall', 'mariadbd', 'sqlite3', COMPOSE]
await playInOwnNamespace(programs, () => import('./backups/databases.ts'))

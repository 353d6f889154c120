// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = [
  'dockerd',
  'containerd',
  'runc',
  'pg_dumpall',
  'mariadbd',
  'mariadb-dump',
  'sqlite3',
  COMPOSE,
]
await playInOwnNamespace(programs, () => import('./project-runner/databases.ts'))

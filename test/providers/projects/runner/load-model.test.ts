import t from 'tap'
import { loadModelOf } from '../../../../providers/projects/runner/dumps/load-model.ts'

/** Returns the environment of the container that loads a dump of PostgreSQL from this data folder. */
function environmentFor(folder: string, environment: object) {
  const data = [{ key: 'volume:db', subpath: '', mount: { target: '/var/lib/postgresql' } }]
  const service = { name: 'db', definition: { environment }, data, joins: [], inputs: '' }
  const plan = { version: { number: 1, shape: {} }, networks: {}, services: [service] }
  const dump = { service: 'db', recipe: 'postgres', files: [], server: { folders: [folder], kept: [] } }
  const bindings = { project: 'load', places: { 'volume:db': { volume: 'new' } }, labels: {} }
  return loadModelOf(plan, dump, bindings).services.db.environment
}

t.test('PostgreSQL 18 initialises its folder beside that of an older version', async (t) => {
  const folder = '/var/lib/postgresql/18/docker'
  t.same(environmentFor(folder, { TZ: 'UTC' }), { TZ: 'UTC', PGDATA: `${folder}/` })
  t.same(environmentFor(folder, { PGDATA: folder }), { PGDATA: `${folder}/` })
  t.same(environmentFor(folder, { PGDATA: '/link' }), { PGDATA: '/link' })
  t.same(environmentFor('/var/lib/postgresql/data', { TZ: 'UTC' }), { TZ: 'UTC' })
})

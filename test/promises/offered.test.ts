import { join } from 'node:path'
import t from 'tap'
import before from '../fixtures/eeb878ce-offered.json' with { type: 'json' }
import { offeredBy, withdrawn } from './offered.ts'

const now = await offeredBy(join(import.meta.dirname, '../..'))

t.test(
  'all commands, flags, settings, findings, metrics, routes and JSON fields of 0.7.0 are still there',
  async (t) => {
    t.same(withdrawn(before, now), [])
  },
)

t.test('a return to 0.7.0 would be noticed', async (t) => {
  const lost = withdrawn(now, before)
  for (const line of [
    'command constellation projects release',
    'findings: project-name-taken',
    'route GET /api/v1/projects/{}/data',
    'route GET /api/v1/projects/{}: 200.data[].places[].sharedWith[]:string',
  ])
    t.ok(lost.includes(line), line)
})

import { join } from 'node:path'
import t from 'tap'
import of080 from '../fixtures/7058a409-offered.json' with { type: 'json' }
import of070 from '../fixtures/eeb878ce-offered.json' with { type: 'json' }
import { offeredBy, withdrawn } from './offered.ts'

const now = await offeredBy(join(import.meta.dirname, '../..'))

for (const [release, before] of Object.entries({ '0.7.0': of070, '0.8.0': of080 }))
  t.test(
    `all commands, flags, settings, findings, metrics, routes and JSON fields of ${release} are still there`,
    async (t) => {
      t.same(withdrawn(before, now), [])
    },
  )

t.test('a return to 0.7.0 would be noticed', async (t) => {
  const lost = withdrawn(now, of070)
  for (const line of [
    'command constellation projects release',
    'findings: project-name-taken',
    'route GET /api/v1/projects/{}/data',
    'route GET /api/v1/projects/{}: 200.data[].places[].sharedWith[]:string',
  ])
    t.ok(lost.includes(line), line)
})

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import {
  type CopierName,
  LOSSES,
  PROPERTIES,
  type Property,
} from '../../../providers/projects/data/copy-contract.ts'
import { CTIME_SETTLED_MS } from '../../../runtime/change-time.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { copiersOf } from './copiers.ts'
import { moveScenarios } from './moves.ts'
import { changeSample, createSample, describe, differences, mountDamaged } from './sample.ts'
import { CopySite } from './site.ts'

const timeout = 180_000

t.setTimeout(900_000)
const site = new CopySite()
t.teardown(() => site.close())
const names = Object.keys(LOSSES) as CopierName[]
const sampleOf = (name: string): string => join(site.pools.folder, 'samples', name.toLowerCase())
for (const name of names) await createSample(sampleOf(name))
const settledAtMs = Date.now() + CTIME_SETTLED_MS
await site.start()
const copiers = await copiersOf(t, site)
await until(() => Date.now() > settledAtMs, {
  within: 2 * CTIME_SETTLED_MS,
  why: 'later passes trust the ctimes',
})

t.same(
  [...Object.keys(await describe(sampleOf('passes'))), 'unreadable'].sort(),
  Object.keys(PROPERTIES).sort(),
  'the sample has every property',
)

for (const name of names) {
  const losses: readonly Property[] = LOSSES[name]
  await t.test(`${name} loses exactly what the contract says`, { timeout }, async (t) => {
    const [original = '', ...copies] = await copiers[name](t, sampleOf(name), changeSample)
    for (const copy of copies) {
      const lost = await differences(original, copy)
      const examples = Object.entries(lost).map(
        ([property, [first]]) => `${property} of ${JSON.stringify(first)}`,
      )
      t.same(
        Object.keys(lost),
        losses.filter((each) => each !== 'unreadable').sort(),
        safety(`it loses ${examples.join(', ') || 'nothing'}`),
      )
    }
  })

  await t.test(`${name} treats an unreadable folder as the contract says`, { timeout }, async (t) => {
    const folder = sampleOf(`${name}-damaged`)
    await mountDamaged(folder)
    const copying = copiers[name](t, folder, async () => {})
    if (losses.includes('unreadable')) t.same(readdirSync((await copying)[1] ?? ''), ['lost+found', 'sound'])
    else await t.rejects(copying, { message: /\/broken/ }, safety('the copy fails, and names the folder'))
  })
}

moveScenarios(t, site)

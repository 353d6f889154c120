import t from 'tap'
import { cycleScenarios } from './cycles.ts'
import { diskScenarios } from './disks.ts'
import { faultScenarios } from './faults.ts'
import { fileScenarios } from './files.ts'
import { formatScenarios } from './formats.ts'
import { PoolSite } from './site.ts'
import { snapshotScenarios } from './snapshots.ts'
import { streamScenarios } from './streams.ts'
import { upgradeScenario } from './upgrade.ts'
import { writeErrorScenarios } from './write-errors.ts'

t.setTimeout(480_000)
t.test('pools on a real Docker engine', { timeout: 480_000 }, async (t) => {
  const site = new PoolSite()
  t.teardown(() => site.close())
  await site.start()
  await streamScenarios(t, site)
  await snapshotScenarios(t, site)
  await cycleScenarios(t, site)
  await fileScenarios(t, site)
  await diskScenarios(t, site)
  await formatScenarios(t, site)
  await writeErrorScenarios(t, site.folder)
  await upgradeScenario(t, site)
  await faultScenarios(t, site)
})

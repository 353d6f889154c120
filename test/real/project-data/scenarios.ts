import t from 'tap'
import { dataFolderScenarios } from './data-folder.ts'
import { findingScenarios } from './finding.ts'
import { RealHost } from './hosts.ts'
import { movingScenarios } from './moving.ts'
import { openingScenarios } from './opening.ts'
import { passScenarios } from './passes.ts'

t.setTimeout(1_200_000)
const [n1, n2] = [new RealHost('n1'), new RealHost('n2')]
t.teardown(() => Promise.all([n1.engine.close(), n2.engine.close()]))
await n1.start()
await n2.start()

openingScenarios(t, n1, n2)
findingScenarios(t, n1)
dataFolderScenarios(t, n1)
passScenarios(t, n1, n2)
movingScenarios(t, n1, n2)

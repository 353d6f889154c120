/* What only real engines and file systems show. `test/world/scenes/data` tests what the hosts decide. */

import t from 'tap'
import { anchorScenarios } from './anchors.ts'
import { dataFolderScenarios } from './data-folder.ts'
import { findingScenarios } from './finding.ts'
import { RealHost } from './hosts.ts'
import { oddFileScenarios } from './odd-files.ts'
import { podmanScenarios } from './podman.ts'
import { witnessScenarios } from './witnesses.ts'

t.setTimeout(600_000)
const [n1, n2] = [new RealHost('n1'), new RealHost('n2')]
t.teardown(() => Promise.all([n1.engine.close(), n2.engine.close()]))
await n1.start()
await n2.start()

findingScenarios(t, n1)
dataFolderScenarios(t, n1)
oddFileScenarios(t, n1, n2)
podmanScenarios(t, n1)
witnessScenarios(t, n2)
anchorScenarios(t, n2)

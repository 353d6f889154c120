import t from 'tap'
import { accountScenarios } from './account.ts'
import { anchorScenarios } from './anchors.ts'
import { RealHost } from './hosts.ts'
import { nestedLinkScenarios } from './nested-links.ts'
import { oddFileScenarios } from './odd-files.ts'
import { releaseScenarios } from './releases.ts'
import { witnessScenarios } from './witnesses.ts'

t.setTimeout(600_000)
const [n1, n2] = [new RealHost('n1'), new RealHost('n2')]
t.teardown(() => Promise.all([n1.engine.close(), n2.engine.close()]))
await n1.start()
await n2.start()

accountScenarios(t, n1)
nestedLinkScenarios(t, n1, n2)
oddFileScenarios(t, n1, n2)
releaseScenarios(t, n1)
witnessScenarios(t, n2)
// These prune what the others have left.
anchorScenarios(t, n2)

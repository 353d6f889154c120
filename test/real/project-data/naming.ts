import t from 'tap'
import { RealHost } from './hosts.ts'
import { nameScenarios } from './names.ts'
import { staleNameScenarios } from './stale-names.ts'

t.setTimeout(1_200_000)
const [n1, n2] = [new RealHost('n1'), new RealHost('n2')]
t.teardown(() => Promise.all([n1.engine.close(), n2.engine.close()]))
await n1.start()
await n2.start()

nameScenarios(t, n1, n2)
staleNameScenarios(t, n1, n2)

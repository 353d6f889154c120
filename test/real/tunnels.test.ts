// @long: run by `npm run test:long`

import { ADDRESS_SCENARIOS } from './tunnels/addresses.ts'
import { MB } from './tunnels/bytes.ts'
import { PROTOCOL_SCENARIOS } from './tunnels/protocols.ts'
import { hide, runScenarios, sceneTest } from './tunnels/run.ts'
import { STREAM_SCENARIOS } from './tunnels/streams.ts'

const SIZES = { largeBytes: 64 * MB, smallBytes: 200_000, eachOfManyBytes: MB, stuckStreams: 20 }
const settings = { home: { node: { priority: 1 } }, third: { mesh: { behind_nat: true } } }

await sceneTest('tunnels on a good line', { needs: ['traefik', 'openssl'], settings }, async (t, scene) => {
  hide(scene.home)
  await runScenarios(t, scene, { ...STREAM_SCENARIOS, ...ADDRESS_SCENARIOS, ...PROTOCOL_SCENARIOS }, SIZES)
})

// @long: run by `npm run test:long`

import { ADDRESS_SCENARIOS } from './tunnels/addresses.ts'
import { KB } from './tunnels/bytes.ts'
import { layLine, measureLine } from './tunnels/line.ts'
import { PROTOCOL_SCENARIOS } from './tunnels/protocols.ts'
import { hide, runScenarios, sceneTest } from './tunnels/run.ts'
import { STREAM_SCENARIOS } from './tunnels/streams.ts'

/** One TCP connection carries about 60 KB a second on this line. */
const SIZES = {
  largeBytes: 400 * KB,
  smallBytes: 20_000,
  eachOfManyBytes: 2 * KB,
  stuckStreams: 1,
  socketBufferBytes: 32 * KB,
}
const options = {
  needs: ['traefik', 'openssl', 'python3'],
  settings: { home: { node: { priority: 1 } }, third: { mesh: { behind_nat: true } } },
}

await sceneTest('tunnels with 5 % loss and 50 ms delay each way', options, async (t, scene) => {
  const { front, home } = scene
  await layLine(scene, { delayMs: 50, loss: 0.05 })
  for (const seen of [await measureLine(front, home), await measureLine(home, front)])
    t.ok(seen.delayMs >= 50 && seen.loss > 0.02 && seen.loss < 0.1, 'the line delays and drops', seen)
  hide(home)
  await runScenarios(t, scene, { ...STREAM_SCENARIOS, ...ADDRESS_SCENARIOS, ...PROTOCOL_SCENARIOS }, SIZES)
})

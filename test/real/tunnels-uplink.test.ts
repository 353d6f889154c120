// @long: run by `npm run test:long`

import { quantile } from '../../scripts/bench/report/figures.ts'
import { runsMs } from '../held-up.ts'
import { until } from '../until.ts'
import { echo, echoes, flood } from './tunnels/bytes.ts'
import { layLine } from './tunnels/line.ts'
import { sceneTest } from './tunnels/run.ts'
import { startService } from './tunnels/service.ts'

const LINE = { delayMs: 10, loss: 0, bytesPerSecond: 1_250_000 }

await sceneTest('beside downloads over an uplink of 10 Mbit/s', { needs: ['python3'] }, async (t, scene) => {
  await layLine(scene, LINE)
  await scene.heal()
  const bulk = await startService(t, scene, { serve: flood })
  const small = await startService(t, scene, { serve: echo })
  const downloads = await Promise.all(Array.from({ length: 20 }, async () => (await bulk.connect()).resume()))
  const arrived = (): number => downloads.reduce((sum, { bytesRead }) => sum + bytesRead, 0)
  await until(() => arrived() > 2 * LINE.bytesPerSecond)
  const [startMs, before] = [runsMs(), arrived()]
  const times: number[] = []
  while (runsMs() < startMs + 4000) {
    const from = runsMs()
    if (!(await echoes(await small.connect()))) return void t.fail('a new connection failed')
    times.push(runsMs() - from)
  }
  const share = (arrived() - before) / ((runsMs() - startMs) / 1000) / LINE.bytesPerSecond
  const bytes = downloads.map(({ bytesRead }) => bytesRead)
  const seen = { medianMs: quantile(times, 0.5), share, evenness: Math.min(...bytes) / Math.max(...bytes) }
  t.comment(JSON.stringify(seen))
  t.ok(seen.medianMs < 400, 'a new connection has its first answer within 400 ms')
  t.ok(seen.share > 0.7, 'the downloads fill the line')
  t.ok(seen.evenness > 0.5, 'and share it')
})

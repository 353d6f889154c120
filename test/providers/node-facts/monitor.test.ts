import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { Registry } from 'prom-client'
import t from 'tap'
import { readFacts } from '../../../discovery/catalog/node-facts.ts'
import type { NodeFact, NodeFacts } from '../../../discovery/catalog/types.ts'
import { FactMonitor } from '../../../providers/node-facts/monitor.ts'
import { broken, type FactSource } from '../../../providers/node-facts/source.ts'
import { memoryLog } from '../../discovery/health/fixtures.ts'
import { tempDir } from '../../discovery/temp-dir.ts'
import { FakeTimers } from '../../fake-timers.ts'

const WELL: NodeFact = { status: 'passing', addresses: [], output: 'warp=on' }
const well = async () => WELL
const refused = () => Promise.reject(new Error('refused'))
const hangs = (signal: AbortSignal) => once(signal, 'abort').then(() => Promise.reject(signal.reason))

async function start(dataDir: string, look: FactSource['look'], name = 'warp') {
  const source = { name, intervalMs: 60_000, look }
  const published: NodeFacts[] = []
  const parts = { ...memoryLog(), timers: new FakeTimers(), metrics: new Registry() }
  const monitor = new FactMonitor(
    { dataDir },
    { ...parts, sources: [source], publish: (facts) => published.push(readFacts(facts)) },
  )
  await monitor.start()
  await turn()
  const after = async (ms: number, next = source.look) => {
    source.look = next
    parts.timers.advance(ms)
    await turn()
    return published.at(-1)?.[name]
  }
  return { ...parts, monitor, published, after }
}

t.test('a clear answer counts at once, a missing one the third time in a row', async (t) => {
  const { after, published, monitor, metrics } = await start(tempDir(t), well)
  await after(60_000, refused)
  await after(2000)
  await after(4000, well)
  await after(60_000, refused)
  await after(2000)
  t.strictSame(published, [{ warp: broken('not checked yet') }, { warp: WELL }])
  t.strictSame(await after(4000), broken('refused'))
  t.match(await metrics.metrics(), 'constellation_node_fact_status{fact="warp"} 2')
  t.strictSame(await after(8000, well), WELL)
  t.strictSame(
    await after(60_000, async () => broken('\x1b'.padEnd(999, 'x'))),
    broken('\ufffd'.padEnd(256, 'x')),
  )
  await monitor.stop()
})

t.test('a look that hangs holds up neither start nor stop', async (t) => {
  const { after, monitor, timers } = await start(tempDir(t), hangs)
  t.strictSame(await after(5000), broken('no answer within 5s'))
  await after(2000)
  await monitor.stop()
  t.strictSame(await after(0), broken('no answer within 5s'))
  t.strictSame(timers.pending(), [])
})

t.test('a run begins with the facts of the last one, as far as they are still watched', async (t) => {
  const dataDir = tempDir(t)
  const firstOf = async (look: FactSource['look'], name?: string) => {
    const { monitor, published } = await start(dataDir, look, name)
    await monitor.stop()
    return published[0]
  }
  writeFileSync(join(dataDir, 'node-facts.json'), '{"facts":')
  t.strictSame(await firstOf(well), { warp: broken('not checked yet') })
  t.strictSame(await firstOf(hangs), { warp: WELL })
  t.strictSame(await firstOf(hangs, 'tailscale'), { tailscale: broken('not checked yet') })
})

import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { mock } from 'node:test'
import { pino } from 'pino'
import { Registry } from 'prom-client'
import { Agent } from '../../agent/agent.ts'
import { loadConfig } from '../../agent/config/load.ts'
import { tablesOf } from '../../agent/contract/tables.ts'
import { FEATURES } from '../../agent/features/all.ts'
import type { MetricSpec } from './metrics.ts'
import type { OpenApi } from './routes.ts'

/** What an agent serves and measures. */
export interface Sample {
  readonly openApi: OpenApi
  readonly metrics: readonly MetricSpec[]
}

/** Starts an agent on loopback with every provider that has metrics of its own, looks at it, and stops it. */
export async function sampleAgent(): Promise<Sample> {
  const folder = mkdtempSync(join(tmpdir(), 'constellation-docs-'))
  const socketPath = join(folder, 'agent.sock')
  mkdirSync(join(folder, 'services'))
  const flags = {
    data_dir: join(folder, 'data'),
    'http.listen': '127.0.0.1:0',
    'http.socket': socketPath,
    'dns.listen': '127.0.0.1:0',
    'providers.docker': 'true',
    'providers.docker.socket': join(folder, 'no-engine.sock'),
    'providers.files.directory': join(folder, 'services'),
  }
  // /metrics shows the labels of a metric only once it has a value, so the metrics are taken as they are registered.
  const registered = mock.method(Registry.prototype, 'registerMetric')
  const agent = new Agent(
    loadConfig({ file: null, flags, tables: tablesOf(FEATURES), env: {}, hostname: 'n1' }),
    {
      log: pino({ level: 'silent' }),
      onFatal: (error) => {
        throw error
      },
      onLeave: () => {},
      onReload: () => Promise.reject(new Error('nobody asks for a reload')),
    },
  )
  try {
    await agent.start()
    const [answer] = await once(get({ socketPath, path: '/openapi.json' }), 'response')
    return {
      openApi: (await json(answer)) as OpenApi,
      metrics: registered.mock.calls.map((call) => call.arguments[0] as unknown as MetricSpec),
    }
  } finally {
    registered.mock.restore()
    await agent.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}

import { pino } from 'pino'
import t from 'tap'
import type { Host } from '../../../../../agent/contract/host.ts'
import { CpuLoad, offerCpu } from '../../../../../agent/features/projects/wiring/cpu-load.ts'
import { NodeReports } from '../../../../../discovery/mesh/reports.ts'
import { LABELS } from '../../../../../providers/projects/model/project.ts'
import type { ProjectStore } from '../../../../../providers/projects/model/store.ts'
import { content, Model } from '../../../../providers/projects/schedule/model.ts'

t.test('the scheduler asks the hosts of a project that scales by load, and no others', async (t) => {
  let nowMs = 0
  let asked = 0
  const docker = {
    listContainers: async () => {
      asked++
      return [{ Id: 'a', Labels: { [LABELS.project]: 'shop' } }]
    },
    getContainer: () => ({
      stats: async () => ({ cpu_stats: { cpu_usage: { total_usage: nowMs * 0.4e6 } } }),
    }),
  }
  const mesh = {
    id: 'p1',
    request: () => Promise.reject(new Error('no other node is asked')),
    onRequest: () => () => {},
  }
  const host = {
    reports: new NodeReports({ mesh }),
    membership: { members: () => [{ id: 'p1', name: 'n1', status: 'alive' }] },
    views: {
      containers: { engine: { use: (_: unknown, call: (client: unknown) => unknown) => call(docker) } },
    },
    clock: { now: () => nowMs },
    log: pino({ level: 'silent' }),
  } as unknown as Host
  const model = new Model().deploy(content('a')).pass(10)
  const values = new Map([['shop', model.record]])
  const store = { projects: { values } } as unknown as ProjectStore
  offerCpu(host, store)
  const load = new CpuLoad(host, store)
  const measure = (): Promise<boolean> => {
    nowMs += 10_000
    return load.measure(new AbortController().signal)
  }
  t.same([await measure(), asked], [false, 0])
  values.set(
    'shop',
    model.deploy(content('a'), { placement: { copies: { min: 1, max: 2 }, cpu: 70 } }).record,
  )
  t.same([await measure(), load.of('shop')], [true, new Map()], 'one report tells no load')
  await measure()
  t.same(load.of('shop'), new Map([['n1', 40]]))
})

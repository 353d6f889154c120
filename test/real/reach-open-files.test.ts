// @long: run by `npm run test:long`

import { connect } from 'node:net'
import t from 'tap'
import { serve } from '../providers/reach/hosts.ts'
import { until } from '../until.ts'
import { Cluster } from './cluster.ts'
import { register } from './dns-tools.ts'

const OPEN_FILES = 160
/** Large enough that the store begins a new file every few writes. */
const VALUE = 'v'.repeat(500_000)

t.setTimeout(120_000)
void t.test('listeners and carried connections leave descriptors for the store', async (t) => {
  const cluster = await Cluster.create(t)
  const agent = await cluster.add('few', {
    launcher: ['sh', '-c', `ulimit -n ${OPEN_FILES} && exec "$@"`, 'sh'],
    env: { CONSTELLATION_PROVIDERS_REACH_PORT: String(await cluster.freePort()) },
  })
  await cluster.start()
  const program = await serve(t, (socket) => socket.write('hi'))
  const announce = (Name: string) =>
    register(agent, { Name, Port: program.port, Tags: ['constellation.any=true'] })
  await announce('db')
  const { address, port } = await until(async () => {
    const [name] = JSON.parse((await agent.ask('/api/v1/reach')).text).services[0].names
    return name.problem === null && name
  })
  const results = { served: 0, busy: 0 }
  for (let i = 0; i < OPEN_FILES; i++) {
    const client = connect(port, address)
    t.teardown(() => client.destroy())
    const result = await new Promise<keyof typeof results>((resolve) =>
      client
        .on('data', () => resolve('served'))
        .on('error', () => resolve('busy'))
        .on('end', () => resolve('busy')),
    )
    results[result]++
    if (result === 'busy') break
  }
  t.same(results, { served: 14, busy: 1 })
  for (let i = 0; i < OPEN_FILES; i++) await announce(`web-${i}`)
  for (let i = 0; i < 15; i++) t.ok(await agent.put(`files/${i}`, VALUE))
  t.notMatch(agent.logText(), /EMFILE|Too many open files/i)
})

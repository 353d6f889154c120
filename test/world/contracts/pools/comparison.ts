/* The product's agent side and its helper work once on btrfs below a real Docker engine, and once in a world. */

import { pino } from 'pino'
import t from 'tap'
import { DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import { HostPools } from '../../../../providers/pools/host-pools.ts'
import { PoolSite } from '../../../real/pools/site.ts'
import { Server } from '../../cluster.ts'
import { APP, APPLICATION } from '../../programs/application.ts'
import { SOCKET } from '../../programs/docker/daemon.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { simulate } from '../../simulate.ts'
import { OBSERVATIONS, type Subject } from './observations.ts'

/** ext4 takes some of it for itself. */
const DISK_MIB = 3900

async function observe(subject: Subject): Promise<Map<string, unknown>> {
  const seen = new Map<string, unknown>()
  for (const [what, look] of Object.entries(OBSERVATIONS)) seen.set(what, await look(subject))
  return seen
}

async function observeReal(): Promise<Map<string, unknown>> {
  const site = new PoolSite()
  try {
    await site.start()
    await site.addDisk('node', 'ext4', `${DISK_MIB}M`)
    return await observe({
      pools: site.agent('node'),
      folder: `${site.folder}/node`,
      ask: (request) => site.real.ask(request),
      run: (name, bind) => site.run(name, 'sleep 999', [bind]),
    })
  } finally {
    await site.close()
  }
}

async function observeSimulated(): Promise<Map<string, unknown>> {
  let seen = new Map<string, unknown>()
  await simulate(async (world) => {
    const { host } = new Server(world, 'n1', { docker: true })
    const docker = dockerOf(host)
    const folder = '/srv/node'
    host.makeFolder(folder)
    host.fillDisk(0.92 * DISK_MIB * 2 ** 20)
    await host.must(['systemctl', 'start', 'docker'])
    docker.addImage(APP, APPLICATION)
    const agent = host.start(['/usr/bin/constellation'], async () => {
      const engine = new DockerEngine({ address: { kind: 'unix', path: SOCKET } })
      const options = { node: 'node', dataDir: () => folder, stateDir: '/srv/state' }
      seen = await observe({
        pools: new HostPools(options, { engine, log: pino({ enabled: false }) }),
        folder,
        ask: (request) => docker.ask(request),
        run: (name, bind) => docker.run(name, { Image: APP, HostConfig: { Binds: [bind] } }),
      })
      return 0
    })
    await agent.ended()
  })
  return seen
}

t.setTimeout(240_000)
t.test('the pools of the world do as real ones do', { timeout: 240_000 }, async (t) => {
  const [real, simulated] = [await observeReal(), await observeSimulated()]
  for (const [what, seen] of real) t.strictSame(simulated.get(what), seen, what)
})

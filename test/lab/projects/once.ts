/* What a project that runs once outlasts on real hosts. `test/world/scenes/projects/once.ts` has the faults that move it. */
import assert from 'node:assert/strict'
import { availableParallelism } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { Burn } from '../../real/thirty/burn.ts'
import { api } from '../contenders/constellation.ts'
import { eventually, type Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'

const BURDEN_MS = 20_000
const GUARDS = 'docker ps -q --filter label=io.constellation.guard'
const RUN = `docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(docker ps -q --filter label=com.docker.compose.project=single)`

/** Makes a host the leader of Raft, and if it can the holder of the scheduler's lease. */
export async function crown(site: ProjectSite, host: Host): Promise<void> {
  await eventually(`${host.name} leads`, async () => {
    if ((await api<{ leader: string }>(host, 'status')).leader !== host.name)
      await site.command(`raft transfer ${host.name}`, host)
  })
  await host.run(`constellation leases move projects ${host.name}`)
}

/** Does something to the host of the copy, after which that must still be the same run, and its host must hold the lease. */
async function spare(host: Host, what: string, act: () => Promise<unknown>): Promise<void> {
  const before = await host.must(RUN)
  await act()
  await eventually('the lease is confirmed, and there is one guard', async () => {
    const leases = await api<{ name: string; heldBySelf: boolean }[]>(host, 'leases')
    if (!leases.some(({ name, heldBySelf }) => name === 'project/single' && heldBySelf))
      throw new Error('it is not held')
    if (!/^\w+$/.test(await host.must(GUARDS))) throw new Error('there is not one guard')
  })
  assert.equal(await host.must(RUN), before, `${what} has stopped the copy`)
}

export const ONCE: Scene<ProjectSite> = {
  what: 'neither an upgrade of the package nor 10 % packet loss between busy hosts stops a project that runs once',
  async play(site) {
    const { network, visitor } = site.lab
    visitor.rest(true)
    await site.write('single', { 'compose.yaml': 'services: { worker: { image: nginx } }' })
    await site.command('deploy single --once')
    const host = site.lab.host(Object.keys(await site.running('single'))[0])
    await spare(host, 'an upgrade', async () => {
      const old = await host.must(GUARDS)
      await host.must('dpkg -i /mnt/constellation_*.deb')
      await eventually('the guard is replaced', () => host.must(`! ${GUARDS} | grep ${old}`))
      await site.voters()
    })
    await spare(host, 'packet loss', async () => {
      await crown(site, site.lab.others(host)[0])
      await network.losePackets(10)
      const burn = new Burn(2 * availableParallelism(), true)
      await sleep(BURDEN_MS)
      burn.stop()
      const lost = await network.packetsLost()
      await network.losePackets(0)
      if (lost === 0) throw new Error('the switch has dropped no packet')
      await site.voters()
    })
  },
}

import { setTimeout as delay } from 'node:timers/promises'
import { runsMs } from '../../held-up.ts'
import { until } from '../../until.ts'
import type { Scene } from './scene.ts'

const WRITE_EVERY_MS = 20

/** What consensus went through. */
export interface Disturbance {
  /** By how much the term grew. */
  readonly terms: number
  /** How often a node missed the leader for so long that it asked for votes. */
  readonly preVotes: number
  /** Leases whose holder or fencing token changed. */
  readonly leasesLost: number
  readonly failedWrites: number
  /** The time of each write. */
  readonly writesMs: readonly number[]
}

/** Makes `front` the leader. `home` has the lease if its `node.priority` is the lowest. */
export async function leadFromFront({ front, home }: Scene): Promise<void> {
  const isSet = async (): Promise<boolean> => {
    if ((await front.agent.status()).leader !== 'front')
      await front.agent.ask('/api/v1/raft/transfer?to=front', { method: 'PUT' })
    const isHeld = (await home.agent.leases()).some(({ holder }) => holder !== null)
    return isHeld && (await home.agent.status()).leader === 'front'
  }
  await until(isSet, { why: 'front leads, and a lease is held' })
}

/** Writes a key through `home` again and again while `work` runs, so that each write crosses the line of the tunnel twice. */
export async function watchConsensus(scene: Scene, work: () => Promise<unknown>): Promise<Disturbance> {
  const look = async () => {
    const counts = await Promise.all(
      scene.hosts.map((host) => host.metric(/^constellation_raft_pre_votes_total/)),
    )
    const leases = (await scene.front.agent.leases()).filter(({ holder }) => holder !== null)
    return {
      term: (await scene.front.agent.status()).term,
      preVotes: counts.reduce((sum, count) => sum + count),
      leases: leases.map(({ name, holder, fencingToken }) => `${name} ${holder} ${fencingToken}`),
    }
  }
  const before = await look()
  const writesMs: number[] = []
  let [failedWrites, isOver] = [0, false]
  const write = async (): Promise<void> => {
    for (; !isOver; await delay(WRITE_EVERY_MS)) {
      const from = runsMs()
      if (await scene.home.agent.put('beside-a-transfer', 'x', 15_000).catch(() => false))
        writesMs.push(runsMs() - from)
      else failedWrites++
    }
  }
  await Promise.all([write(), work().finally(() => (isOver = true))])
  const after = await look()
  return {
    terms: after.term - before.term,
    preVotes: after.preVotes - before.preVotes,
    leasesLost: before.leases.filter((lease) => !after.leases.includes(lease)).length,
    failedWrites,
    writesMs,
  }
}

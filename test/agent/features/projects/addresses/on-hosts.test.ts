import { LockedAddress } from '../../../../../agent/features/projects/addresses/locked-address.ts'
import { NotYet } from '../../../../../providers/projects/model/errors.ts'
import { awaitAddress } from '../../../../../providers/projects/runner/address-wait.ts'
import { silent, TestCluster } from '../../../../consensus/cluster.ts'
import { clock, inVirtualTime, sleep } from '../../../../providers/floating-address/virtual-time.ts'
import { Machine } from '../../../../providers/floating-address/world.ts'
import { safety } from '../../../../safety.ts'
import { seededRandom } from '../../../../seeded-random.ts'
import { t } from '../../../../world/tap.ts'

const address = '192.0.2.53'

t.test('the address follows the record, and hosts that disagree never both have it', async (t) => {
  const machines: Machine[] = []
  const seen = await inVirtualTime(async () => {
    const cluster = new TestCluster()
    const ids = await cluster.found(3, { tickMs: 100, clock, random: seededRandom(1) })
    for (const node of ids) machines.push(new Machine(node, machines))
    cluster.network.drops = ({ from, to }) =>
      machines.some(({ node, hasCable }) => !hasCable && [from, to].includes(node))
    const hosts = ids.map(
      (node, at) =>
        new LockedAddress(
          { address, hurriesElection: true },
          { node, client: cluster.member(node).node.client, clock, log: silent },
          machines[at],
        ),
    )
    await Promise.all(hosts.map((each) => each.start()))
    /** Tells each host who is assigned, and returns the hosts that have the address after `ms`. */
    const after = async (ms: number, ...assigned: number[]) => {
      for (const [at, each] of hosts.entries()) each.assign(ids[assigned[at]] ?? null)
      await sleep(ms)
      return hosts.flatMap(({ isHere }, at) => (isHere || machines[at].mayHave ? at : []))
    }
    const first = await after(1500, 0, 0, 0)
    const moved = await after(1000, 1, 1, 1)
    const disputed = await after(5000, 2, 1, 2)
    machines[1].hasCable = false
    const cut = await after(8000, 2, 1, 2)
    machines[1].hasCable = true
    const stopped = await after(500)
    await Promise.all(hosts.map((each) => each.stop()))
    await cluster.close()
    return { first, moved, disputed, cut, stopped }
  })
  t.strictSame(seen, { first: [0], moved: [1], disputed: [1], cut: [2], stopped: [] })
  t.notOk(
    machines.some(({ wasSecond }) => wasSecond),
    safety('one host has the address'),
  )
})

t.test('a restarted agent frees its own old lock at once, and no other host does', async (t) => {
  const seen = await inVirtualTime(async () => {
    const cluster = new TestCluster()
    const [id] = await cluster.found(1, { tickMs: 100, clock, random: seededRandom(1) })
    const runs: LockedAddress[] = []
    /** Starts an agent, and returns whether it has the address soon. */
    const takes = async (node: string, machine = new Machine(node, [])): Promise<boolean> => {
      const run = new LockedAddress(
        { address, hurriesElection: true },
        { node, client: cluster.member(id).node.client, clock, log: silent },
        machine,
      )
      runs.push(run)
      run.assign(node)
      await run.start()
      await sleep(800)
      return run.isHere
    }
    const crashed = new Machine('n1', [])
    const first = await takes('n1', crashed)
    crashed.frozenUntil = clock.now() + 5000
    const other = await takes('n2')
    await runs[1].stop()
    const again = await takes('n1')
    await Promise.all(runs.map((each) => each.stop()))
    await cluster.close()
    return { first, other, again }
  })
  t.strictSame(seen, { first: true, other: false, again: true })
})

t.test('only a container that may bind the address waits for it', async (t) => {
  /** Returns when the container starts, if the address arrives after `arrivalMs`. */
  const startMs = async (networkMode: string, hostIp: string, arrivalMs: number): Promise<number> => {
    let nowMs = 0
    const after = (ms: number, fire: () => void) => {
      nowMs += ms
      fire()
      return { cancel() {} }
    }
    const addresses = { whyAbsent: () => (nowMs < arrivalMs ? 'it needs a quorum' : null) }
    const copy = {
      project: { placement: { address }, versions: [] },
      with: { addresses, timers: { now: () => nowMs, after } },
    }
    await awaitAddress(copy, { networkMode, bindings: [{ hostIp }] }, new AbortController().signal)
    return nowMs
  }
  t.equal(await startMs('bridge', '', 500), 0)
  t.equal(await startMs('bridge', address, 500), 500)
  t.equal(await startMs('host', '', 500), 500)
  t.equal(await startMs('host', '', 60_000), 8000)
  await t.rejects(startMs('bridge', address, 60_000), NotYet)
})

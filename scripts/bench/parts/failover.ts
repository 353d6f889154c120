import { setTimeout as delay } from 'node:timers/promises'
import { until } from '../../../test/until.ts'
import type { Part } from '../options.ts'
import { alternate, type Comparison, comparisons, quantile } from '../report/figures.ts'
import { keyOf, newValue, send } from '../stores/apis.ts'
import { foundSides, type Side } from '../stores/sides.ts'

const EVERY_MS = 10
/** Writes that succeed before and after the event. */
const AROUND = 30

/**
 * The longest time without an acknowledged write while `act` happens. A write does not wait for the one before: etcd holds a
 * write that it passed to a dead leader for seconds, and that would measure the timeout of the client.
 */
async function longestGap({ api, name }: Side, port: number, act: () => Promise<unknown>): Promise<number> {
  const acknowledged: { sent: number; at: number }[] = []
  const writing = setInterval(() => {
    const sent = performance.now()
    send(port, api.put(keyOf(0), newValue()), 2000).then(
      () => acknowledged.push({ sent, at: performance.now() }),
      () => {},
    )
  }, EVERY_MS)
  const flows = (from: number) =>
    until(() => acknowledged.filter(({ sent }) => sent > from).length >= AROUND, {
      why: `${name} takes writes`,
    })
  try {
    await flows(0)
    const first = acknowledged.length - 1
    await act()
    await flows(performance.now())
    const times = acknowledged.slice(first).map(({ at }) => at)
    return Math.max(...times.map((at, i) => at - (times[i - 1] ?? at)))
  } finally {
    clearInterval(writing)
  }
}

async function transfer(side: Side): Promise<number> {
  const { leader, follower } = await side.cluster.roles()
  const gap = await longestGap(side, leader.port, () => side.cluster.program.transfer(leader, follower))
  if ((await side.cluster.roles()).leader === leader) throw new Error(`${side.name} kept its leader`)
  return gap
}

async function kill(side: Side): Promise<number> {
  const { leader, follower } = await side.cluster.roles()
  const gap = await longestGap(side, follower.port, () => side.cluster.end(leader))
  await side.cluster.start([leader])
  // A node that has just started does not vote as a settled one does.
  await delay(1500)
  return gap
}

function rows(what: string, own: readonly number[], theirs: readonly number[]): Comparison[] {
  return [
    [`${what}, ms`, quantile(own, 0.5), quantile(theirs, 0.5)],
    [`${what}, worst round`, Math.max(...own), Math.max(...theirs)],
  ]
}

/** How long writes pause when the leader dies or hands over. */
export const failover: Part = {
  needs: ['etcd'],
  uses: ['rounds', 'kills'],
  async run(options) {
    await using stack = new AsyncDisposableStack()
    const sides = (await foundSides(stack, options)).slice(0, 2)
    const [ownTransfers = [], theirTransfers = []] = await alternate(sides, options.rounds, transfer)
    const [own = [], theirs = []] = await alternate(sides, options.rounds, kill)
    // A rare slow election shows only in many kills. Only the median of etcd's is needed.
    const [ours] = sides
    while (ours !== undefined && own.length < options.kills) own.push(await kill(ours))
    const thirdMs = quantile(theirs, 0.5) / 3
    return [
      `The longest time without an acknowledged write. A write is sent every ${EVERY_MS} ms without waiting for the one before: to the old leader\nat a transfer, to a follower at a kill. We hold an election when the connection to the leader breaks, while etcd waits for its\ntimeout of 1 s. A host that vanishes breaks no connection, so we then wait for a timeout too.`,
      comparisons('etcd', [
        ...rows('planned transfer', ownTransfers, theirTransfers),
        ...rows('`kill -9` of the leader', own, theirs),
      ]),
      `${own.filter((ms) => ms < thirdMs).length} of our ${own.length} kills took less than a third of the median of etcd's ${theirs.length}.`,
    ]
  },
}

import { setTimeout as sleep } from 'node:timers/promises'
import { LinkKeeper } from '../../../providers/networks/link-keeper.ts'
import { LocalEngine } from '../../world/local-engine.ts'
import { t } from '../../world/tap.ts'

const NETWORK = { name: 'back', subnet: '10.200.0.0/22', slice: 1, isInternal: false }

for (const [name, bootMs, load, containers] of [
  ['counts from its start, however long the engine takes', 11_000, 0, 1],
  ['doubles after each miss', 70_000, 0, 3],
  ['is renewed while it computes', 30_000, 0.5, 1],
  ['is not renewed while it only waits', 30_000, 0.01, 2],
] as const)
  t.test(`the time of a slow link ${name}`, async (t) => {
    const { host, docker, engine, events } = await LocalEngine.start()
    host.install(process.execPath, () => new Promise(() => {}))
    await docker.ask('POST /networks/create', {
      Name: 'back',
      IPAM: { Config: [{ Subnet: NETWORK.subnet }] },
    })
    let answersAtMs = Number.POSITIVE_INFINITY
    docker.before(/start$/, async () => {
      const [link] = docker.containers()
      if (link.isUp) return
      await sleep(25_000)
      link.load = load
      answersAtMs = performance.now() + bootMs
    })
    const linkOf = () => ({
      folder: '/srv',
      listen() {},
      channel: { isResponsive: performance.now() >= answersAtMs },
    })
    const keeper = new LinkKeeper(engine, { linkOf } as never)
    for (; !keeper.isUp(NETWORK); await sleep(2000)) await keeper.keep(NETWORK, new AbortController().signal)
    t.equal(events.filter((event) => event.startsWith('start')).length, containers)
  })

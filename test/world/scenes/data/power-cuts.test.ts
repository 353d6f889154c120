// @long
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { safety } from '../../../safety.ts'
import { foundCluster, type Server } from '../../cluster.ts'
import type { World } from '../../kernel/world.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { app, Project } from '../../project.ts'
import { simulate } from '../../simulate.ts'

/** How many moves each test cuts. Another seed chooses other moments, and `TEST_CUTS` asks for more. */
const CUTS = Number(process.env.TEST_CUTS ?? 2)
const FOLDERS = ['/volume', '/folder', '/path']
const COMPOSE = {
  services: { db: app(1, { volumes: ['db:/volume', './files:/folder', '/srv/media:/path'] }) },
  volumes: { db: {} },
}

/** A project that is written to all the time, and moves between n1 and n2. */
class Journey {
  readonly shop: Project
  readonly #world: World
  readonly #servers: readonly Server[]
  readonly #acknowledged: string[] = []
  #mostAtOnce = 0

  constructor(world: World, servers: readonly Server[]) {
    this.#world = world
    this.#servers = servers
    this.shop = new Project(servers)
    for (const { host } of servers)
      dockerOf(host).onEvent(() => {
        this.#mostAtOnce = Math.max(this.#mostAtOnce, this.shop.running().length)
      })
  }

  static async begin(world: World): Promise<Journey> {
    const servers = await foundCluster(world, { projects: true })
    const journey = new Journey(world, servers)
    await journey.shop.deploy(COMPOSE, '--on n1')
    journey.shop.server = servers[2]
    return journey
  }

  get source(): Server {
    return this.shop.instance('db').server
  }

  get target(): Server {
    return this.#servers[this.source.name === 'n1' ? 1 : 0]
  }

  /** Moves the project. `meanwhile` gets a function that waits until the two engines have had so many calls. */
  async move(
    t: Test,
    meanwhile: (calls: (count: number) => Promise<void>) => Promise<void>,
  ): Promise<number> {
    const { source, target, shop } = this
    const awaited = { count: 0, ...Promise.withResolvers<void>() }
    let calls = 0
    const hooks = [source, target].map(({ host }) =>
      dockerOf(host).before(/^(POST|PUT|DELETE)/, () => ++calls === awaited.count && awaited.resolve()),
    )
    const writing = new AbortController()
    const written = this.#write(writing.signal)
    const moved = shop.server.run(`projects move shop ${target.name}`)
    await meanwhile((count) =>
      Promise.race([Object.assign(awaited, { count }).promise, moved]).then(() => {}),
    )
    const { code } = await moved
    for (const end of hooks) end()
    await shop.until(({ summary, move }) => summary.state === 'running' && !move && shop.running().length > 0)
    writing.abort()
    await written
    t.equal(this.#mostAtOnce, 1, safety('the project runs once'))
    t.strictSame(await this.#lost(), [], safety('no acknowledged write is lost'))
    if (code === 0) t.equal(this.source.name, target.name, 'Done is true')
    return calls
  }

  /** Cuts the power of a host, and boots it after a while. */
  async cut({ host }: Server): Promise<void> {
    const { random } = this.#world
    await sleep(random() * 20)
    const boot = host.powerOff()
    await sleep(random() * 10_000)
    boot()
  }

  async #write(signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleep(300)) {
      const path = `${FOLDERS[this.#acknowledged.length % FOLDERS.length]}/${this.#world.hex(8)}`
      await this.shop.store('db', path, path).then(
        () => this.#acknowledged.push(path),
        () => {},
      )
    }
  }

  async #lost(): Promise<string[]> {
    const files = this.shop.instance('db').container.process?.files
    const isKept = (path: string) =>
      Promise.try(() => `${files?.find(path, 'open').content}` === path).catch(() => false)
    const kept = await Promise.all(this.#acknowledged.map(isKept))
    return this.#acknowledged.filter((_, index) => !kept[index])
  }
}

for (const victim of ['source', 'target'] as const)
  t.test(`the ${victim} of a move loses power at moments all through it`, async (t) => {
    await simulate(
      async (world) => {
        const journey = await Journey.begin(world)
        const calls = await journey.move(t, async () => {})
        for (let index = 0; index < CUTS && t.passing(); index++) {
          const server = journey[victim]
          const count = Math.ceil(((index + world.random()) / CUTS) * calls)
          await journey.move(t, (afterCalls) => afterCalls(count).then(() => journey.cut(server)))
        }
      },
      { withinMs: (CUTS + 1) * 120_000 },
    )
  })

t.test('both hosts lose power as soon as the target has started', async (t) => {
  await simulate(
    async (world) => {
      const journey = await Journey.begin(world)
      const both = [journey.source, journey.target]
      const started = Promise.withResolvers<void>()
      dockerOf(journey.target.host).onEvent(
        () => journey.shop.running().includes('n2 db 1') && started.resolve(),
      )
      await journey.move(t, async () => {
        await started.promise
        await Promise.all(both.map((server) => journey.cut(server)))
      })
    },
    { withinMs: 120_000 },
  )
})

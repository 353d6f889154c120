/* What the scenes of the runner share. */

import { setTimeout as sleep } from 'node:timers/promises'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { foundCluster, type Server } from '../../cluster.ts'
import type { World } from '../../kernel/world.ts'
import { APP, type Page } from '../../programs/application.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { type Instance, Project } from '../../project.ts'
import { simulate } from '../../simulate.ts'

const SETTLE_MS = 1000
/** The agent would take another user agent for a Traefik, and wait for its next poll. */
const LOOK = { headers: { 'user-agent': 'curl/8' }, bytesMax: 1 << 20, timeoutMs: 500 }

/** The fields of a service that Traefik sends requests to. */
export const ROUTED = {
  ports: ['80'],
  labels: { 'traefik.enable': 'true', 'traefik.http.routers.web.rule': 'Host(`shop.test`)' },
}

/** The fields of a service that ends soon after its start. */
export function ending(code: number, text = 'ends'): object {
  return { image: APP, command: ['app', 'exit', String(code), '100', text], healthcheck: { disable: true } }
}

/** A start or stop of a container, which its engine has been asked for. */
export interface Step extends Instance {
  /** Such as `stop web 1`. */
  readonly text: string
  /** As `Project.running` and `Shop.routed`, just before the step. */
  readonly running: readonly string[]
  readonly routed: readonly string[]
}

/** A project whose starts and stops are recorded. */
export class Shop extends Project {
  /** Holds each step up until it has settled. */
  beforeStep: (step: Step) => unknown = () => {}
  #steps: Step[] = []

  constructor(servers: readonly Server[]) {
    super(servers)
    for (const server of servers)
      dockerOf(server.host).before(/^POST \/containers\/\w+\/(start|stop)/, async (line) => {
        const [, , id, verb] = line.split(/[/?]/)
        const instance = this.instances().find(({ container }) => container.id === id)
        if (instance === undefined || instance.container.isUp === (verb === 'start')) return
        const text = `${verb} ${instance.service} ${instance.version}`
        const step = { ...instance, text, running: this.running(), routed: await this.routed(server) }
        this.#steps.push(step)
        await this.beforeStep(step)
      })
  }

  /** Returns the steps that were taken during some work. */
  async stepsOf(work: () => Promise<unknown>): Promise<readonly Step[]> {
    this.#steps = []
    await work()
    return this.#steps
  }

  /** Host and mark of each server in the routes that an agent gives Traefik, such as `n1 2`, sorted. One that does not answer is `dead`. */
  async routed({ host }: Server = this.server): Promise<string[]> {
    const get = (url: string): Promise<string | null> =>
      host
        .call(() => httpRequest(url, LOOK))
        .then(
          ({ text }) => text,
          () => null,
        )
    const urls = (await get('http://127.0.0.1:8500/api/v1/traefik'))?.match(/(?<="url":")[^"]+/g) ?? []
    const pages = await Promise.all([...new Set(urls)].map(async (url) => JSON.parse(String(await get(url)))))
    return pages.map((page: Page | null) => (page === null ? 'dead' : `${page.host} ${page.mark}`)).sort()
  }

  /** The same, after the time for which an agent may hold back a new server. */
  async settledRoutes(server?: Server): Promise<string[]> {
    await sleep(SETTLE_MS)
    return await this.routed(server)
  }

  /** Runs `docker kill`, `docker stop` or `docker start` on a container. */
  docker(verb: 'kill' | 'stop' | 'start', target: string | Instance): Promise<unknown> {
    const { server, container } = typeof target === 'string' ? this.instance(target) : target
    return dockerOf(server.host).ask(`POST /containers/${container.id}/${verb}`)
  }

  /** The ids of all its containers, sorted. */
  ids(): string[] {
    return this.instances()
      .map(({ container }) => container.id)
      .sort()
  }
}

/** The texts of steps, or of those that concern these services. */
export function texts(steps: readonly Step[], ...services: string[]): string[] {
  return steps.flatMap(({ service, text }) =>
    services.length === 0 || services.includes(service) ? text : [],
  )
}

/** Plays a scene in a cluster of so many hosts, whose project is not deployed yet. */
export function withShop(
  hosts: number,
  scene: (shop: Shop, servers: readonly Server[], world: World) => Promise<void>,
): Promise<World> {
  return simulate(async (world) => {
    const servers = await foundCluster(world, { hosts, projects: true })
    await scene(new Shop(servers), servers, world)
  })
}

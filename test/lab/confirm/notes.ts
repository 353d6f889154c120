import { randomBytes } from 'node:crypto'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { PROJECTS_DIR } from '../lab.ts'
import { makeImages } from '../machines/images.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually } from '../scenes.ts'
import { Application, type ArmedPair, seconds } from '../standby/application.ts'
import { CONFIRMED } from '../standby/gitea.ts'
import { type Entrance, VisitorClient } from './client.ts'

const SOURCES = ['lab/confirm/server.ts', 'real/tunnels/web-socket.ts']
const SITES = ['inner.example.com', 'published.example.com']
const PAUSE_MS = 150
/** It is too long for btrfs to store it with the file's metadata. */
const NOTE_BYTES = 5000
const COMPOSE = `services:
  notes:
    image: node:slim
    command: [ node, /app/lab/confirm/server.ts ]
    volumes: [ "./app:/app:ro", "data:/data" ]
    ports: [ "8082:8082" ]
    labels:
      traefik.enable: "true"
      traefik.http.routers.inner.rule: Host(\`inner.example.com\`)
      traefik.http.routers.inner.service: inner
      traefik.http.services.inner.loadbalancer.server.port: "8081"
      traefik.http.routers.published.rule: Host(\`published.example.com\`)
      traefik.http.routers.published.service: published
      traefik.http.services.published.loadbalancer.server.port: "8082"
volumes:
  data:
`

/** The project that runs `server.ts`, and its writing visitors, for one scene. */
export class Notes extends Application {
  readonly client: VisitorClient
  /** The acknowledged writes, oldest first. */
  readonly writes: { readonly id: string; readonly begunMs: number; readonly atMs: number }[] = []

  constructor(site: ProjectSite) {
    super(site, 'confirmed')
    this.client = new VisitorClient(site.lab)
  }

  async deploy(): Promise<void> {
    const [, n2] = this.site.lab.hosts
    const sources = SOURCES.map((path) => [
      `app/${path}`,
      readFileSync(join(import.meta.dirname, '../..', path), 'utf8'),
    ])
    await makeImages(n2, 'node_slim')
    await this.site.write(this.name, { 'compose.yaml': COMPOSE, ...Object.fromEntries(sources) }, n2)
    await this.site.command(`deploy ./${this.name} ${CONFIRMED}`, n2)
  }

  /** Lists both routes at the Traefik of each of these hosts. */
  entrances(hosts: readonly Host[] = this.site.lab.hosts): Entrance[] {
    return hosts.flatMap(({ address }) => SITES.map((site) => ({ address, site })))
  }

  /** Waits until the standby confirms writes, and every Traefik has both routes. */
  async ready(): Promise<ArmedPair> {
    const pair = await this.armed()
    for (const entrance of this.entrances())
      await eventually(`${entrance.address} serves ${entrance.site}`, () => this.client.ask(entrance))
    return pair
  }

  /** Returns the id of a new note. @throws Error unless it is acknowledged */
  async write(entrance: Entrance, method = 'POST', body = randomBytes(NOTE_BYTES)): Promise<string> {
    const begunMs = nowMs()
    const id = await this.client.ask(entrance, { method, headers: { 'content-length': body.length } }, body)
    this.writes.push({ id, begunMs, atMs: nowMs() })
    return id
  }

  /** Waits until some writes that begin after this call are acknowledged. */
  async takesWrites(): Promise<void> {
    const fromMs = nowMs()
    await until(() => this.writes.filter(({ begunMs }) => begunMs > fromMs).length >= 10, {
      within: 120_000,
      why: 'writes are acknowledged',
    })
  }

  /** Writes through every entrance before, during and after `act`. @throws Error if an acknowledged write is lost */
  async losesNothing(act: () => Promise<unknown>): Promise<void> {
    let isOver = false
    const writers = this.entrances().map(async (entrance) => {
      for (; !isOver; await sleep(PAUSE_MS)) await this.write(entrance).catch(() => {})
    })
    try {
      await this.takesWrites()
      await act()
      await this.takesWrites()
    } finally {
      isOver = true
      this.client.disconnect()
      await Promise.all(writers)
    }
    const { writes, watch } = this
    watch.requireOneWriter()
    const [entrance] = this.entrances(watch.hosts)
    const found = (await eventually('it lists its notes', () => this.client.ask(entrance))).split('\n')
    const lost = writes.filter(({ id }) => !found.includes(id))
    const gapMs = Math.max(...writes.slice(1).map(({ atMs }, index) => atMs - writes[index].atMs))
    this.site.options.tell(
      `${writes.length} writes acknowledged, ${lost.length} lost; none for ${seconds(gapMs)}`,
    )
    if (lost.length > 0)
      throw new Error(`${lost.length} acknowledged writes are lost, first ${JSON.stringify(lost[0])}`)
  }

  /** Looks into the standby's pool without waiting. @throws Error if it lacks the note */
  requireCopied(standby: Host, id: string): void {
    const cwd = `/proc/${standby.pid}/root${PROJECTS_DIR}/.pools`
    const has = (): boolean => globSync(`${this.name}.*/**/${id}`, { cwd }).length > 0
    // The next copy may replace the snapshot during the first search.
    if (!has() && !has()) throw new Error(`the note ${id} is acknowledged, and ${standby.name} lacks it`)
  }

  override [Symbol.dispose](): void {
    super[Symbol.dispose]()
    this.client[Symbol.dispose]()
  }
}

import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { quoted } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually } from '../scenes.ts'
import { ContainerWatch } from './container-watch.ts'

/** The field `standby` of `constellation projects NAME --json`. */
export interface ShownStandby {
  readonly state: string
  readonly holder: string
  readonly node: string | null
  readonly epoch: number
  readonly text: string
  readonly ageMs: number | null
  readonly pauseMs: number | null
  /** Only with `--confirm-writes`. */
  readonly writes?: { readonly state: string }
}

/** The two hosts of a project that is ready for a takeover. */
export interface ArmedPair {
  readonly holder: Host
  readonly standby: Host
  readonly epoch: number
}

/** A project with a standby, whose containers are watched until it is disposed of. */
export class Application {
  readonly site: ProjectSite
  readonly name: string
  readonly watch: ContainerWatch

  constructor(site: ProjectSite, name: string) {
    this.site = site
    this.name = name
    this.watch = new ContainerWatch(site.lab.hosts, name)
  }

  /** What the agent of a host shows about the standby; null without one. */
  async shown(host = this.site.lab.hosts[0]): Promise<ShownStandby | null> {
    return (await api<{ standby?: ShownStandby }>(host, `projects/${this.name}`)).standby ?? null
  }

  /** Waits until the project runs, is armed, and its standby has all that was written before this call. */
  armed(): Promise<ArmedPair> {
    const { lab } = this.site
    const fromMs = nowMs()
    const look = async (): Promise<ArmedPair> => {
      await sleep(500)
      const askedMs = nowMs()
      const shown = await this.shown()
      if (shown?.state !== 'armed' || shown.ageMs === null || askedMs - shown.ageMs < fromMs)
        throw new Error(JSON.stringify(shown))
      if ((shown.writes?.state ?? 'confirming') !== 'confirming') throw new Error(JSON.stringify(shown))
      const holder = lab.host(shown.holder)
      if (!this.watch.hosts.includes(holder)) throw new Error(`it does not run on ${holder.name}`)
      return { holder, standby: lab.host(shown.node ?? ''), epoch: shown.epoch }
    }
    return eventually(`${this.name} is armed`, look, 240_000)
  }

  /** Returns the ids of the snapshots of one kind. */
  async snapshots(kind: 'replaced' | 'unsent'): Promise<string[]> {
    const listed: { snapshots: { id: string; kind: string }[] } = JSON.parse(
      await this.site.command(`projects snapshots ${this.name} --json`),
    )
    return listed.snapshots.filter((each) => each.kind === kind).map(({ id }) => id)
  }

  /** Runs a shell command in the container of a service. @throws Error with its output if it fails */
  exec(service: string, command: string, user = 'root'): Promise<string> {
    const [host] = this.watch.hosts
    if (host === undefined) return Promise.reject(new Error(`${this.name} runs nowhere`))
    const filters = `-f label=com.docker.compose.project=${this.name} -f label=com.docker.compose.service=${service}`
    return host.must(`docker exec -u ${user} $(docker ps -q ${filters}) sh -ec ${quoted(command)}`)
  }

  [Symbol.dispose](): void {
    this.watch.stop()
  }
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}

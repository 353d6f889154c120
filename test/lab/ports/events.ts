import assert from 'node:assert/strict'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { nowMs } from '../machines/visitor.ts'
import { messageOf } from '../play.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually } from '../scenes.ts'
import type { PortProject } from './project.ts'

/** Leads several projects through the same events. A check that fails does not end the scene, so that one port hides no fault of another. */
export class PortEvents {
  readonly #site: ProjectSite
  readonly #projects: readonly PortProject[]
  readonly #failures: string[] = []

  constructor(site: ProjectSite, projects: readonly PortProject[]) {
    this.#site = site
    this.#projects = projects
  }

  /** Runs a check, and notes its failure for `requireAllHeld`. */
  async check(what: string, act: () => Promise<unknown>): Promise<void> {
    await act().catch((error) => {
      this.#failures.push(`${what}: ${messageOf(error)}`)
      this.#site.options.tell(`FAILS: ${this.#failures.at(-1)}`)
    })
  }

  /** Causes an event after which all projects must run on `host`, and judges their ports. */
  async play(event: string, host: Host, act: () => Promise<unknown>): Promise<void> {
    const fromMs = nowMs()
    await act()
    await until(() => this.#projects.every(({ watch }) => watch.hosts.includes(host)), {
      within: 120_000,
      why: `${event}: all projects run on ${host.name}`,
    })
    await Promise.all(this.#projects.map((each) => this.check(event, () => each.judge(event, fromMs))))
    const { name } = await this.#site.lab.holder()
    this.#site.options.tell(`${event}: ${host.name} has the projects, and ${name} the floating address`)
  }

  /** Waits until each standby has all that was written before this call. */
  async armed(): Promise<void> {
    await Promise.all(this.#projects.map((each) => each.armed()))
  }

  async moveProjects(to: Host): Promise<void> {
    await Promise.all(
      this.#projects.map(({ name }) => this.#site.command(`projects move ${name} ${to.name} --yes`)),
    )
  }

  /** Moves the floating address. A host that has just booted is refused until its Traefik has routes. */
  async moveAddress(to: Host): Promise<void> {
    const hasIt = () => this.#site.lab.address.holders().includes(to)
    await eventually(`${to.name} may have the floating address`, async () => {
      if (!hasIt()) await this.#site.command(`leases move lb_leader ${to.name}`)
    })
    await until(hasIt, { why: `${to.name} has the floating address` })
  }

  /** @throws Error with all checks that have failed */
  requireAllHeld(): void {
    assert.ok(this.#failures.length === 0, this.#failures.join('\n'))
  }
}

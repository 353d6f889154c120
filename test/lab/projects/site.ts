import { api } from '../contenders/constellation.ts'
import { asAdmin, type Lab, quoted } from '../lab.ts'
import { eventually } from '../scenes.ts'
import type { GiteaDatabase } from '../standby/compose.ts'

/** How much to play, and where the progress and the figures go. */
export interface SiteOptions {
  /** The value of `--rounds`: 5 by default, 1 with `--short`. */
  readonly rounds: number
  readonly isShort: boolean
  /** The values of `--small`, `--minutes`, `--seed` and `--databases`. */
  readonly small?: true
  readonly minutes: number
  readonly seed?: number
  readonly databases?: readonly GiteaDatabase[]
  tell(line: string): void
}

/** The three hosts of the quick start with access control, which run projects instead of its site. The visitor rests. */
export class ProjectSite {
  readonly lab: Lab
  readonly options: SiteOptions
  /** A scene adds a time that it has missed here instead of throwing, so that its invariants and the later scenes still count. */
  readonly missedTimes: string[] = []

  constructor(lab: Lab, options: SiteOptions) {
    this.lab = lab
    this.options = options
  }

  /** Returns this amount of data, or a fifth of it with `--small`. */
  scaled(amount: number): number {
    return this.options.small ? amount / 5 : amount
  }

  /** Ends the site of the quick start, and lets each host run projects. */
  async start(): Promise<void> {
    this.lab.visitor.rest(true)
    await Promise.all(this.lab.hosts.map((host) => asAdmin(host, 'docker compose down')))
    for (const host of this.lab.hosts) await asAdmin(host, 'sudo constellation setup --projects')
    await this.voters()
  }

  /** Writes files, by their paths, into a folder in the home of `admin`. */
  async write(
    folder: string,
    files: Readonly<Record<string, string>>,
    host = this.lab.hosts[0],
  ): Promise<void> {
    for (const [name, text] of Object.entries(files)) {
      const path = quoted(`${folder}/${name}`)
      await asAdmin(host, `mkdir -p "$(dirname ${path})"; printf %s ${quoted(text)} >${path}`)
    }
  }

  /** Types `sudo constellation WORDS` as `admin`. @throws Error with its output if it fails */
  command(words: string, host = this.lab.hosts[0]): Promise<string> {
    return asAdmin(host, `sudo constellation ${words}`)
  }

  /** The ids of the running containers of a project, by the names of the hosts that have power and such a container. */
  async running(project: string): Promise<Record<string, string[]>> {
    const list = `docker ps -q --filter label=com.docker.compose.project=${project}`
    const found = await Promise.all(
      this.lab.hosts
        .filter(({ isOn }) => isOn)
        .map(async (host) => [host.name, (await host.must(list)).match(/\w+/g) ?? []] as const),
    )
    return Object.fromEntries(found.filter(([, ids]) => ids.length > 0))
  }

  /** Waits until each host knows three living voters. */
  async voters(): Promise<void> {
    await eventually('three hosts vote', async () => {
      for (const host of this.lab.hosts) {
        const nodes = await api<{ status: string; role: string }[]>(host, 'nodes')
        const voters = nodes.filter(({ status, role }) => status === 'alive' && /voter|leader/.test(role))
        if (voters.length !== 3) throw new Error(`${host.name} knows ${voters.length}`)
      }
    })
  }

  /** Waits until no host has a finding. */
  async well(): Promise<void> {
    await eventually('all is well', async () => {
      for (const host of this.lab.hosts) {
        const all = await api<{ findings: { id: string }[] }>(host, 'findings')
        // The routes of the quick start's site outlast it by ten minutes.
        const findings = all.findings.filter(({ id }) => id !== 'no-server::web-admin')
        if (findings.length > 0) throw new Error(`${host.name}: ${JSON.stringify(findings)}`)
      }
    })
  }

  /** Gives all hosts their power, their cable and their agent back. */
  async mend(): Promise<void> {
    const revive = 'systemctl kill -s CONT constellation || :; systemctl start docker constellation'
    await Promise.all(this.lab.hosts.map((host) => (host.isOn ? host.plugCable() : host.boot())))
    await this.lab.onAll(revive)
    await this.voters()
  }

  /** Mends the hosts, and removes all projects with their data. Releases without a trash can do this too. */
  async removeProjects(): Promise<void> {
    this.lab.visitor.rest(true)
    await this.mend()
    await eventually('no project is left', async () => {
      const { projects } = await api<{ projects: { name: string }[] }>(this.lab.hosts[0], 'projects')
      for (const { name } of projects) await this.command(`projects remove ${name} --volumes --yes`)
    })
  }

  /** Also empties the trash, in which each pool would take a gigabyte from the next scenes. */
  async clear(): Promise<void> {
    await this.removeProjects()
    await this.command('projects data --delete trash --yes')
  }

  /** What a host says about the cluster and its projects, for the message of a failure. */
  async report(host = this.lab.hosts.find(({ isOn, isPlugged }) => isOn && isPlugged)): Promise<string> {
    if (host === undefined) return 'no host has power and a cable'
    const { out, err } = await host.run('constellation projects || :; constellation status')
    return `\n${out}${err}`
  }
}

import assert from 'node:assert/strict'
import { runCommand } from '../../real/command.ts'
import { AddressWatch } from '../machines/address-watch.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import { Application, seconds } from '../standby/application.ts'
import { ON_THE_PAIR } from '../standby/gitea.ts'
import { lagMs, longestGapMs, type PortProbe, PortProbes } from './probes.ts'

const LAG_MS_MAX = 2000
/** No busy machine explains a lag of this length, so it also fails where times are not judged. */
const LAG_MS_NEVER = 10_000

/** A project of one service with a standby, an HTTP route and other ports. */
export interface PortProjectModel {
  readonly name: string
  readonly service: object
  /** The folders of the container that get a named volume. */
  readonly data: readonly string[]
  readonly webPort: number
  readonly ownAddress?: string
  readonly probes: readonly PortProbe[]
}

/** Returns a container's command that starts a server in the background, and then a web server for the route. */
export function withWebServer(start: string, webPort: number): string[] {
  const page = 'mkdir -p /www/api; echo up >/www/api/healthz'
  return ['sh', '-ec', `trap exit TERM; ${page}; ${start}\nhttpd -f -p ${webPort} -h /www & wait`]
}

/** A project whose ports are asked, and whose own address is watched, from before its first deploy until it is disposed of. */
export class PortProject extends Application {
  readonly probes: PortProbes
  readonly address: AddressWatch | null
  readonly #model: PortProjectModel
  #judgedUntilMs = 0

  constructor(site: ProjectSite, model: PortProjectModel) {
    super(site, model.name)
    this.#model = model
    this.probes = new PortProbes(site.lab.enterVisitor, `${model.name}.example.com`, model.probes)
    this.address = model.ownAddress ? new AddressWatch(site.lab.hosts, model.ownAddress) : null
  }

  /** Deploys the project to n2 with its standby on n3, and returns what the command has printed. */
  async start(): Promise<string> {
    const { webPort, ownAddress } = this.#model
    await this.#write(1)
    const address = ownAddress ? `--address ${ownAddress}` : ''
    return this.deploy(`${ON_THE_PAIR} --domain ${this.probes.route.name}=server:${webPort} ${address}`)
  }

  /** Deploys a second version, which replaces the container. */
  async update(): Promise<void> {
    await this.#write(2)
    await this.deploy('')
  }

  async #write(release: number): Promise<void> {
    const { name, service, data } = this.#model
    const server = {
      restart: 'always',
      labels: { release: String(release) },
      ...service,
      volumes: data.map((path, i) => `data${i}:${path}`),
    }
    const volumes = Object.fromEntries(data.map((_, i) => [`data${i}`, {}]))
    const files = { 'compose.yaml': JSON.stringify({ services: { server }, volumes }) }
    await this.site.write(name, files, this.site.lab.firewalled)
  }

  /** Deploys the unchanged Compose file, and waits for the route. Returns what the command has printed. */
  async deploy(flags: string): Promise<string> {
    const printed = await this.site.command(`deploy ./${this.name} ${flags} 2>&1`, this.site.lab.firewalled)
    this.site.options.tell(`deploy ./${this.name} ${flags}\n${printed}`)
    await this.routed()
    return printed
  }

  /** Waits until the HTTP route answers. */
  routed(): Promise<void> {
    return this.probes.steadily('answer', [this.probes.route], 180_000)
  }

  /** Runs a shell command with the programs of this machine in the visitor's network. @throws Error with its output if it fails */
  async asVisitor(command: string): Promise<string> {
    const [program = '', ...words] = this.site.lab.enterVisitor
    const { code, out, err } = await runCommand(program, [...words, 'sh', '-ec', command], {
      timeoutMs: 60_000,
    })
    assert.equal(code, 0, `${command}: ${out}${err}`)
    return out.trim()
  }

  /**
   * Waits until the route and the ports answer after an event that began at `fromMs`, and prints how long they were silent.
   * @throws Error if a port stays away or has given a wrong answer, or if the project or its address was on two hosts
   */
  async judge(event: string, fromMs: number): Promise<void> {
    const { probes, site } = this
    await this.routed()
    await probes.steadily('answer')
    const uncheckedFromMs = this.#judgedUntilMs
    this.#judgedUntilMs = nowMs()
    const route = probes.answerTimes(probes.route, fromMs)
    const silence = (times: number[]) => seconds(longestGapMs([fromMs, ...times]))
    for (const probe of probes.ports) {
      const times = probes.answerTimes(probe, fromMs)
      const behindMs = lagMs(route, times)
      const figures = `${event}: ${probe.name} is ${seconds(behindMs)} behind its route (silent for ${silence(times)}, the route for ${silence(route)})`
      site.options.tell(figures)
      if (behindMs > LAG_MS_MAX) site.missedTimes.push(figures)
      assert.ok(behindMs < LAG_MS_NEVER, figures)
      for (const { answer } of probes.since(probe, uncheckedFromMs))
        if (answer !== null) assert.match(answer, probe.expected, `${probe.name} has answered "${answer}"`)
    }
    this.watch.requireOneWriter()
    if (this.address === null) return
    const twice = this.address.changesSince(0).find(({ holders }) => holders.length > 1)
    assert.ok(!twice, `the address of ${this.name} was on ${twice?.holders.join(' and ')} at once`)
    const names = (hosts: readonly { name: string }[]) => hosts.map(({ name }) => name)
    assert.deepEqual(names(this.address.holders()), names(this.watch.hosts))
  }

  override [Symbol.dispose](): void {
    super[Symbol.dispose]()
    this.probes.stop()
    this.address?.stop()
  }
}

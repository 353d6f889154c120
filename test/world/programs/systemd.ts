import { setTimeout as sleep } from 'node:timers/promises'
import type { User } from '../kernel/files.ts'
import type { Host } from '../kernel/host.ts'
import { currentProcess, type Process } from '../kernel/process.ts'
import { lookAt } from './docker/trees.ts'

const RESTART_MS = 1000
const REBOOT_MS = 10_000
const NOTIFY_SOCKET = '/run/systemd/notify'

/** What a unit file says. */
export interface UnitFile {
  readonly argv: readonly string[]
  /** What `systemctl show` tells, such as `User`. */
  readonly properties?: Readonly<Record<string, string>>
  /** With `Type=notify` a start ends when the process says `READY=1`. */
  readonly notifies?: boolean
  readonly stopMs: number
  readonly watchdogMs?: number
  /** Exit codes after which it is not started again. */
  readonly finalCodes?: readonly number[]
  /** A command that a shutdown runs first if the unit is active, and its time limit. */
  readonly atShutdown?: { readonly argv: readonly string[]; readonly withinMs: number }
  /** Makes its folders, and answers who runs it with which variables. */
  prepare?(): { readonly user: User; readonly env: Readonly<Record<string, string>> }
}

/** A service with `Restart=on-failure`. Its output goes to the trace. */
export class Unit {
  readonly name: string
  readonly file: UnitFile
  isEnabled = false
  state: 'inactive' | 'activating' | 'active' | 'deactivating' | 'failed' = 'inactive'
  process: Process | null = null
  readonly #host: Host
  readonly #manager: () => Process
  readonly #waiters = new Set<() => void>()
  #deadline: { run: unknown } = { run: null }

  constructor(host: Host, manager: () => Process, name: string, file: UnitFile) {
    this.#host = host
    this.#manager = manager
    this.name = name
    this.file = file
  }

  /** Starts the process unless it runs. */
  launch(): void {
    const host = this.#host
    const isBarred = this.#dropIns('ConditionPathExists').some(
      (path) => path.startsWith('!') === (lookAt(host.files, path.replace('!', '')) !== undefined),
    )
    if (this.process !== null || isBarred) return
    const { argv, notifies, watchdogMs, prepare } = this.file
    const { user, env } = prepare?.() ?? {}
    const notifying = {
      NOTIFY_SOCKET,
      ...(watchdogMs !== undefined && { WATCHDOG_USEC: String(watchdogMs * 1000) }),
    }
    const added = Object.fromEntries(
      this.#dropIns('Environment').map((text) =>
        (text.startsWith('"') ? JSON.parse(text) : text).split(/=(.*)/s),
      ),
    )
    const process = host.spawn(argv, {
      ...(user && { user }),
      env: { ...env, ...added, ...(notifies && notifying) },
    })
    this.process = process
    host.writeFile(`/proc/${process.pid}/status`, `Groups:\t${user?.groups?.join(' ') ?? ''}\n`)
    for (const stream of [process.stdout, process.stderr])
      stream
        .setEncoding('utf8')
        .on('data', (text: string) => host.world.note(`${host.name} ${this.name}`, text))
    process.stdin.end()
    process.atEnd.add(() => this.#ended(process))
    this.#enter(notifies ? 'activating' : 'active')
  }

  /** Resolves with whether it has started. */
  async start(caller: Process): Promise<boolean> {
    this.launch()
    const { process } = this
    await this.#until(caller, () => this.state !== 'activating' || this.process !== process)
    return this.state === 'active'
  }

  async stop(caller: Process): Promise<void> {
    if (this.process === null) return this.#enter('inactive')
    this.#enter('deactivating')
    this.#killAfter(this.file.stopMs, 'SIGKILL')
    this.process.kill('SIGTERM')
    await this.#until(caller, () => this.state !== 'deactivating')
  }

  /** Takes one line of `systemd-notify`. */
  notify(line: string): void {
    const [name, value] = line.split('=')
    const { watchdogMs } = this.file
    if (name === 'EXTEND_TIMEOUT_USEC') this.#killAfter(Number(value) / 1000, 'SIGKILL')
    if (name === 'READY' && this.state === 'activating') this.#enter('active')
    if ((name === 'READY' || name === 'WATCHDOG') && this.state === 'active' && watchdogMs !== undefined)
      this.#killAfter(watchdogMs, 'SIGABRT')
  }

  /** Returns the values that the unit's drop-ins in /etc give a key. */
  #dropIns(key: string): string[] {
    const files =
      lookAt(this.#host.files, `/etc/systemd/system/${this.name}.service.d`)?.entries.values() ?? []
    return [...files].flatMap(
      ({ content }) => content.toString().match(new RegExp(`(?<=^${key}=).+`, 'gm')) ?? [],
    )
  }

  #killAfter(delayMs: number, signal: NodeJS.Signals): void {
    const { process } = this
    this.#deadline.run = null
    this.#deadline = this.#manager().after(delayMs, () => process?.kill(signal))
  }

  #ended({ ending }: Process): void {
    const host = this.#host
    this.process = null
    if (!host.isOn) {
      this.#enter('inactive')
      return
    }
    host.world.note(`${host.name} systemd`, `${this.name} has ended: ${ending?.signal ?? ending?.code}`)
    if (this.state === 'deactivating' || ending?.code === 0) {
      this.#enter('inactive')
      return
    }
    if (this.file.finalCodes?.includes(ending?.code ?? 0)) {
      this.#enter('failed')
      return
    }
    this.#enter('activating')
    this.#manager().after(RESTART_MS, () => this.state === 'activating' && this.launch())
  }

  #enter(state: Unit['state']): void {
    this.state = state
    for (const look of this.#waiters) look()
  }

  #until(caller: Process, holds: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const look = (): unknown => holds() && this.#waiters.delete(look) && caller.after(0, resolve)
      this.#waiters.add(look)
      look()
    })
  }
}

/** The service manager of a host, with `systemctl`, `systemd-notify` and one form of `systemd-run`. */
export class Systemd {
  readonly #host: Host
  readonly #units = new Map<string, Unit>()
  /** The process with the id 1. */
  #process: Process | null = null
  /** The verb of the last job. */
  #job = ''
  #isStopping = false

  constructor(host: Host) {
    this.#host = host
    host.install('/usr/bin/systemctl', (args, process) => this.#systemctl(args, process))
    host.install('/usr/bin/systemd-notify', async (lines) => {
      // Only one unit of a host notifies.
      const unit = [...this.#units.values()].find(({ file }) => file.notifies)
      for (const line of lines) unit?.notify(line)
      return 0
    })
    host.install('/usr/bin/systemd-run', async (args) => this.#runWatcher(args))
    host.atBoot.push(() => {
      this.#process = host.start(['/sbin/init'], () => new Promise(() => {}))
      this.#isStopping = false
      host.makeFolder('/run/systemd/system')
      host.writeFile('/proc/self/cgroup', '').generate = () => {
        const unit = this.#units.values().find(({ process }) => process === currentProcess())
        return `0::/${unit === undefined ? 'user.slice' : `system.slice/${unit.name}.service`}\n`
      }
      for (const unit of this.#units.values()) if (unit.isEnabled) unit.launch()
    })
  }

  /** Installs a unit, which is disabled. The name has no suffix. */
  add(name: string, file: UnitFile): Unit {
    const unit = new Unit(this.#host, () => this.#process as Process, name, file)
    this.#units.set(name, unit)
    return unit
  }

  async #systemctl(given: readonly string[], process: Process): Promise<number> {
    // No socket of the world starts its service, so it need not be stopped.
    const args = given.filter((word) => !word.endsWith('.socket'))
    const [verb, name = ''] = args.filter((word) => !word.startsWith('-'))
    const unit = this.#units.get(name.replace(/\.service$/, ''))
    const print = (text: string, code = 0, stream = process.stdout): number => {
      if (text !== '') stream.write(`${text}\n`)
      return code
    }
    const line = args.join(' ')
    if (verb === 'daemon-reload' || verb === 'reset-failed') return 0
    // No host has instances of templates.
    if (verb === 'try-restart' && args.slice(1).every((each) => each.includes('@*'))) return 0
    if (verb === 'is-system-running') return this.#isStopping ? print('stopping', 1) : print('running')
    if (line === 'poweroff' || line === 'reboot') return this.#beginShutdown(line === 'reboot')
    const [, signal] = /^kill --kill-who=main --signal=(KILL|STOP) \S+$/.exec(line) ?? []
    if (signal !== undefined && unit !== undefined) {
      unit.process?.kill(`SIG${signal}` as NodeJS.Signals)
      return 0
    }
    if (unit !== undefined && line === `disable --now ${unit.name}`) {
      unit.isEnabled = false
      return await this.#systemctl(['stop', name], process)
    }
    if (verb === 'is-active') return print(unit?.state ?? 'inactive', unit?.state === 'active' ? 0 : 3)
    if (verb === 'is-enabled' && unit !== undefined)
      return unit.isEnabled ? print('enabled') : print('disabled', 1)
    if (verb === 'list-jobs' && unit !== undefined)
      return print(unit.state === 'deactivating' ? `1 ${unit.name}.service ${this.#job} running` : '')
    if (verb === 'show') return print(name.includes('*') ? '' : this.#show(unit, args))
    if (!/^(enable|disable|start|stop|restart)$/.test(verb ?? '') || args.length > 2)
      return this.#host.world.refuse(`systemctl ${args.join(' ')}`)
    if (unit === undefined) return print(`Unit ${name} not found.`, 5, process.stderr)
    this.#job = verb as string
    if (verb === 'enable' || verb === 'disable') unit.isEnabled = verb === 'enable'
    if (verb === 'stop' || verb === 'restart') await unit.stop(process)
    if ((verb !== 'start' && verb !== 'restart') || (await unit.start(process))) return 0
    return print(`Job for ${unit.name}.service failed.`, 1, process.stderr)
  }

  /** Starts the unit with which `traefik update` waits for its own end. The script that would then roll back is not imitated. */
  #runWatcher(args: readonly string[]): number {
    const host = this.#host
    const line = args.join(' ')
    const [, name = '', pid] =
      /--unit=(\S+) .* sh -c tail \S+ --pid=(\d+) /.exec(line) ?? host.world.refuse(`systemd-run ${line}`)
    host.install(`/run/${name}`, async () => {
      await host.processes.get(Number(pid))?.ended()
      return host.world.refuse(`the script of ${name}`)
    })
    this.add(name, { argv: [`/run/${name}`], stopMs: 90_000 }).launch()
    return 0
  }

  #beginShutdown(reboots: boolean): number {
    const host = this.#host
    this.#isStopping = true
    this.#job = 'stop'
    host.writeFile('/run/nologin', '')
    host.start(['/sbin/shutdown'], async (_, process) => {
      const units = [...this.#units.values()]
      for (const {
        state,
        file: { atShutdown },
      } of units)
        if (state === 'active' && atShutdown)
          await Promise.race([host.run(atShutdown.argv), sleep(atShutdown.withinMs)])
      await Promise.all(units.map((unit) => unit.stop(process)))
      host.sync()
      const boot = host.powerOff()
      if (reboots) host.world.events.after(REBOOT_MS, boot)
      return 0
    })
    return 0
  }

  #show(unit: Unit | undefined, args: readonly string[]): string {
    const known: Record<string, string | undefined> = {
      LoadState: unit === undefined ? 'not-found' : 'loaded',
      ActiveState: unit?.state ?? 'inactive',
      MainPID: String(unit?.process?.pid ?? 0),
      ...unit?.file.properties,
    }
    const names = args.flatMap((word) => /^--property=(.*)/.exec(word)?.[1]?.split(',') ?? [])
    const shown = (name: string): string =>
      known[name] ?? this.#host.world.refuse(`the property ${name} of a unit`)
    return names.map((name) => (args.includes('--value') ? shown(name) : `${name}=${shown(name)}`)).join('\n')
  }
}

/* What the scenes of backups share. */

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { BackupList, BackupTaskStatus } from '../../../../agent/features/projects/contract/backups.ts'
import type { Finding } from '../../../../agent/findings/finding.ts'
import { COMMAND_LABEL } from '../../../../providers/helpers/root-command.ts'
import { until } from '../../../until.ts'
import { foundCluster, Server } from '../../cluster.ts'
import type { FileSystem } from '../../kernel/file-system.ts'
import type { Finished } from '../../kernel/host.ts'
import type { Program } from '../../kernel/process.ts'
import type { World } from '../../kernel/world.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { app, type ComposeFile, Project } from '../../project.ts'
import { simulate } from '../../simulate.ts'
import { DATA_DIR, PASSWORD, pathsBelow } from './stored.ts'

/** Where `plugDisk` mounts. */
export const DISK = '/mnt/backup'
/** Turns schedules and verifications off. */
const BY_HAND = '--every never --verify-every never'

/** By the mount of each kind of data, the file there that `Ledger.note` writes. */
export const EACH_KIND: Readonly<Record<string, string>> = {
  'db:/volume': '/volume/note',
  './files:/folder': '/folder/note',
  '/srv/absolute:/absolute': '/absolute/note',
  '/srv/single:/single': '/single',
}
const ONE_VOLUME: typeof EACH_KIND = { 'db:/volume': '/volume/note' }
const PIN = '1234'

/** The steps of a backup that stops the project, for `Ledger.reaches`. */
export const STEPS = {
  opening: /^start restic .* snapshots/,
  saving: /^start restic .* backup /,
  stopping: /^kill ledger-db/,
  savingLast: /^start sh -c \{ find/,
  starting: /^start ledger-db/,
  completing: /^start restic .* tag /,
  tidying: /^start restic .* forget /,
}

/** The Compose file of a service `db` with a secret. `more` has further fields of that service. */
export function ledgerFile(more: Record<string, unknown> = {}): Exclude<ComposeFile, string> {
  const db = app(1, { volumes: Object.keys(ONE_VOLUME), secrets: ['pin'], ...more })
  return { services: { db }, volumes: { db: {}, uploads: {} }, secrets: { pin: { external: true } } }
}

/** A project that gets backups. The scene fails as soon as its service `db` runs twice. */
export class Ledger extends Project {
  readonly #servers: readonly Server[]
  #notes = ONE_VOLUME
  #mayRunTwice = false
  readonly #listeners = new Set<(step: string, server: Server) => void>()

  constructor(servers: readonly Server[], name = 'ledger') {
    super(servers, name)
    this.#servers = servers
    for (const server of servers) {
      const docker = dockerOf(server.host)
      docker.before(/^POST \/volumes\/create/, () => {
        for (const hear of [...this.#listeners]) hear('create volume', server)
      })
      docker.onEvent(({ Type, Action, Actor: { ID, Attributes } }) => {
        if (Type !== 'container' || !['start', 'kill'].includes(Action)) return
        if (!this.#mayRunTwice && this.running().filter((each) => each.includes(' db ')).length > 1)
          server.host.world.fail(new Error(`the project runs twice: ${this.running()}`))
        const what =
          COMMAND_LABEL in Attributes
            ? docker.container(ID).config.Entrypoint?.slice(4).join(' ')
            : Attributes.name
        for (const hear of [...this.#listeners]) hear(`${Action} ${what}`, server)
      })
    }
  }

  /** For a scene in which the product has warned of them. */
  allowTwoCopies(): void {
    this.#mayRunTwice = true
  }

  /** Deploys it on a host with a secret, and writes the word `saved`. Each further mount makes backups and restores cost more. */
  async open({ host, name }: Server, { notes = ONE_VOLUME, flags = '', service = {} } = {}): Promise<void> {
    this.#notes = notes
    host.makeFolder('/srv/absolute')
    host.writeFile('/srv/single', '')
    await this.server.must('secrets set pin', { input: PIN })
    await this.deploy(ledgerFile({ volumes: Object.keys(notes), ...service }), `--on ${name} ${flags}`)
    await this.note('saved')
  }

  /** Runs `projects VERB NAME --yes`, with the password on its standard input. */
  run(verb: 'backup' | 'restore', flags = ''): Promise<Finished> {
    return this.server.run(`projects ${verb} ${this.name} --yes ${flags}`.trim(), { input: PASSWORD })
  }

  /** The same, and returns the output. @throws Error with the output unless it exits with 0 */
  must(verb: 'backup' | 'restore', flags = ''): Promise<string> {
    return this.server.must(`projects ${verb} ${this.name} --yes ${flags}`.trim(), { input: PASSWORD })
  }

  /** Adds a target, and returns the output of its first backup. */
  protect(target: string, flags = BY_HAND): Promise<string> {
    return this.must('backup', `--to ${target} --password-file - ${flags}`)
  }

  /** Writes a word to each kind of data, and new random bytes to the volume. */
  async note(word: string, bytes = 20_000): Promise<void> {
    await this.store('db', '/volume/ballast', randomBytes(bytes / 2).toString('hex'))
    // The application replaces a file by renaming, which a mount point does not allow.
    for (const path of Object.values(this.#notes))
      if (path === '/single') this.instance('db').server.host.writeFile('/srv/single', word)
      else await this.store('db', path, word)
  }

  /** The word that the application finds in each kind of data, or all words if they differ. @throws Error if it lacks its secret */
  async word(): Promise<string> {
    if ((await this.load('db', '/run/secrets/pin')) !== PIN) throw new Error('the secret is lost')
    const words = await Promise.all(Object.values(this.#notes).map((path) => this.load('db', path)))
    return new Set(words).size === 1 ? String(words[0]) : words.join()
  }

  /** Counts the files with this word among all data of a host, in use or not. */
  copiesOf(word: string, { host }: Server): number {
    const inodes = ['/srv', DATA_DIR, '/var/lib/docker/volumes']
      .flatMap((folder) => pathsBelow(host, folder))
      .map((path) => host.files.find(path, 'lstat', false))
    return new Set(inodes.filter(({ size, content }) => size === word.length && String(content) === word))
      .size
  }

  /** What the cluster says about the backups to the first target. */
  async task(): Promise<BackupTaskStatus> {
    return (await this.detail()).backups?.tasks[0] as BackupTaskStatus
  }

  /** Its backups on all targets, the oldest first. */
  async backups(): Promise<BackupList['backups']> {
    return (await this.server.api<BackupList>(`projects/${this.name}/backups`)).backups
  }

  /** The findings of the cluster. */
  async findings(): Promise<Finding[]> {
    return (await this.server.api<{ findings: Finding[] }>('findings')).findings
  }

  /** Waits for a finding whose code and text match, and returns the commands of its remedy without `sudo constellation`. */
  async reported(pattern: RegExp): Promise<string[]> {
    const matches = ({ code, seen }: Finding): boolean => pattern.test(`${code}: ${seen}`)
    const { remedy } = await until(async () => (await this.findings()).find(matches), {
      within: 180_000,
      why: () => [String(pattern), this.findings()],
    })
    return remedy.match(/(?<=`sudo constellation )[^`]+/g) ?? []
  }

  /** Waits until it runs and its standby has a copy from after this call. */
  async copied(): Promise<void> {
    const fromMs = performance.now()
    await this.until(
      ({ summary, standby }) =>
        summary.state === 'running' &&
        (standby?.ageMs ?? Number.POSITIVE_INFINITY) + 100 < performance.now() - fromMs,
    )
  }

  /** Returns the result of some work. @throws Error if the application has been stopped meanwhile */
  async undisturbedBy<T>(work: () => Promise<T>): Promise<T> {
    const { process } = this.instance('db').container
    const result = await work()
    if (this.instance('db').container.process !== process) throw new Error('the project has been stopped')
    return result
  }

  /**
   * Resolves within 100 ms after the next start or kill of a container that matches, with its server. Such a step reads
   * `kill ledger-db-1`, or for a helper `start restic … backup …`. The step `create volume` resolves at once.
   * @throws Error if `command` ends first
   */
  async reaches(step: RegExp, command: Promise<Finished>): Promise<Server> {
    const reached = Promise.withResolvers<Server>()
    const hear = (text: string, server: Server): unknown => step.test(text) && reached.resolve(server)
    this.#listeners.add(hear)
    const first = await Promise.race([reached.promise, command])
    this.#listeners.delete(hear)
    if ('code' in first) throw new Error(`the command has ended before ${step}:\n${first.out}${first.err}`)
    if (!step.test('create volume')) await sleep(100 * Math.random())
    return first
  }

  /** Runs `projects backup`, causes a fault at a step, and returns how the command has ended. */
  async disturb(step: RegExp, fault: (server: Server) => unknown, flags = ''): Promise<Finished> {
    const command = this.run('backup', flags)
    await fault(await this.reaches(step, command))
    return await command
  }

  /** Waits until it is healthy on one host with no run under way, and nothing is left of earlier runs. */
  async settles(): Promise<void> {
    await this.until(
      ({ summary, move, backups, copies }) =>
        summary.state === 'running' &&
        !move &&
        !backups?.running &&
        copies.every(({ state }) => state === 'ready') &&
        this.running().length === 1,
    )
    await this.leavesNothing()
    await this.hostsReady()
    await until(() => this.page('db'))
  }

  /** Waits until no host has a container, volume or file of a run that has ended. */
  async leavesNothing(): Promise<void> {
    await until(() => this.#leftovers().length === 0, {
      within: 120_000,
      why: () => ['it leaves', this.#leftovers()],
    })
  }

  /** Waits until each host that is on offers to run projects. */
  async hostsReady(): Promise<void> {
    const count = this.#servers.filter(({ host }) => host.isOn).length
    const offers = async () => (await this.server.api<{ hosts: string[] }>('projects')).hosts.length
    await until(async () => (await offers()) >= count, { within: 120_000 })
  }

  #leftovers(): string[] {
    return this.#servers
      .filter(({ host }) => host.isOn)
      .flatMap(({ host }) => {
        const docker = dockerOf(host)
        const helpers = docker.containers().filter(({ labels }) => labels[COMMAND_LABEL] === host.name)
        const paths = ['/srv', DATA_DIR, '/run/constellation', '/var/lib/constellation'].flatMap((folder) =>
          pathsBelow(host, folder),
        )
        const names = [
          ...docker.containers().map(({ name }) => name),
          ...docker.volumes(),
          ...docker.networks(),
        ]
        return [
          // The container that stores backups stays for a while, to serve the next call.
          ...helpers
            .map(({ config }) => String(config.Entrypoint?.slice(4)))
            .filter((line) => !line.includes('serveStore')),
          ...names.filter((name) => name.includes('-verify-')),
          ...paths.filter((path) =>
            /^\/srv\/[^/]*restor|projects\/[^/]*-verify-|backup-(spool|secrets)\//.test(path),
          ),
        ]
      })
  }
}

/** Returns the exit code of a command, and all its output as one line. */
export function textOf({ code, out, err }: Finished): { code: number | null; text: string } {
  return { code, text: (out + err).replaceAll(/\s+/g, ' ') }
}

/** Mounts a disk at `DISK` of a host, by default a new one, and returns it. */
export function plugDisk({ host }: Server, disk = host.newFileSystem('ext4', 2 ** 33)): FileSystem {
  host.makeFolder(DISK)
  host.mount(DISK, disk.root)
  return disk
}

/** Holds up the next run of restic on a host whose arguments match. That run fails if `hook` resolves with an exit code. */
export function beforeRestic({ host }: Server, pattern: RegExp, hook: () => unknown): void {
  const file = host.files.find('/usr/bin/restic', 'open')
  const restic = file.program as Program
  file.program = async (args, process) => {
    if (file.program === restic || !pattern.test(args.join(' '))) return restic(args, process)
    file.program = restic
    const code = await hook()
    return typeof code === 'number' ? code : restic(args, process)
  }
}

/** Ends an agent with `kill -9`. systemd starts it again. */
export function killAgent({ agent }: Server): void {
  agent.process?.kill('SIGKILL')
}

/** Cuts the power of a host, and boots it a second later. */
export async function cutPower({ host }: Server): Promise<void> {
  host.powerOff()
  await sleep(1000)
  host.boot()
}

/** Founds another cluster on one new server, and returns the project as that sees it. */
export async function newCluster(world: World): Promise<Ledger> {
  const server = new Server(world, 'other', { docker: true })
  await server.must('init --no-access --projects')
  const ledger = new Ledger([server])
  await ledger.hostsReady()
  return ledger
}

/** Plays a scene in a cluster of so many hosts, whose project is not deployed yet. */
export function withLedger(
  hosts: number,
  scene: (ledger: Ledger, servers: readonly Server[], world: World) => Promise<void>,
): Promise<World> {
  return simulate(async (world) => {
    const servers = await foundCluster(world, { hosts, projects: true })
    await scene(new Ledger(servers), servers, world)
  })
}

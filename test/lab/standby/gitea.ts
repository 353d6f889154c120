import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { type GiteaDamage, type GiteaWrite, NEW_USER, Writer, type Writing } from '../gitea/writer.ts'
import { quoted } from '../lab.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually } from '../scenes.ts'
import { Application, seconds } from './application.ts'
import { composeFile, type GiteaDatabase } from './compose.ts'
import { fromWallClock } from './container-watch.ts'

/** The pair has the two newer engines, and n2 has the firewall. */
export const ON_THE_PAIR = '--on n2 --standby-on n3'
export const CONFIRMED = `${ON_THE_PAIR} --confirm-writes --yes`
/** The kernel writes a changed page to the disk within this time. */
const WRITEBACK_MS = 35_000
const GIT = 'git -C /data/git/repositories/ada/notes.git'
const SQLITE = 'sqlite3 -cmd ".timeout 10000" /data/gitea/gitea.db'

/** Where and how to query each database, and its own check, which prints nothing if all is sound. */
const CLIENTS = {
  postgres: {
    service: 'db',
    user: 'postgres',
    query: 'psql -U gitea -Atc',
    check: 'pg_amcheck -U gitea --install-missing --heapallindexed gitea',
  },
  mariadb: {
    service: 'db',
    user: 'root',
    query: 'mariadb gitea -Ne',
    check: 'mariadb-check --extended --silent gitea',
  },
  sqlite: {
    service: 'server',
    user: 'git',
    query: SQLITE,
    check: `${SQLITE} "select * from pragma_integrity_check where integrity_check != 'ok'"`,
  },
} as const

/** Gitea with one of three databases, its writing visitor, and the checks of its data. */
export class Gitea extends Application {
  /** Set by `start`. */
  writer!: Writer
  readonly #database: GiteaDatabase
  readonly #portOffset: number
  #crashesSeen = 0

  /** With `isSecond` it has another name and port, so that it can run beside one with the same database. */
  constructor(
    site: ProjectSite,
    database = site.options.databases?.[0] ?? 'postgres',
    { isSecond = false } = {},
  ) {
    super(site, `gitea-${database}${isSecond ? '-2' : ''}`)
    this.#portOffset = isSecond ? 10 : 0
    this.#database = database
  }

  /** Creates the images that n2 lacks. */
  async provideImages(): Promise<void> {
    const [, n2] = this.site.lab.hosts
    const present = await n2.must('docker images --format {{.Repository}}')
    const needed = ['gitea', 'redis', this.#database].filter(
      (name) => name !== 'sqlite' && !present.includes(name),
    )
    await makeImages(n2, ...needed)
  }

  /** Deploys the first version from n2, and creates the visitor's user and repository. */
  async start(flags = ON_THE_PAIR): Promise<void> {
    const { lab } = this.site
    const [, n2] = lab.hosts
    await this.provideImages()
    // Creating the tables may take longer than a command of the lab may run.
    await this.deploy(`${flags} --healthy-within 5m --detach`)
    await eventually(
      `${this.name} is deployed`,
      async () => {
        const { outcomes } = await api<{ outcomes: { result: string }[] }>(n2, `projects/${this.name}`)
        if (outcomes[0]?.result !== 'done') throw new Error(JSON.stringify(outcomes))
      },
      360_000,
    )
    this.writer = new Writer(lab, `${this.name}.example.com`, await this.exec('server', NEW_USER, 'git'))
    await this.writer.start()
  }

  /** Deploys the Compose file with these flags. */
  async deploy(flags: string): Promise<void> {
    const [, n2] = this.site.lab.hosts
    await this.site.write(
      this.name,
      { 'compose.yaml': composeFile(this.name, this.#database, 0, this.#portOffset) },
      n2,
    )
    await this.site.command(`deploy ./${this.name} ${flags}`, n2)
  }

  query(sql: string): Promise<string> {
    const { service, user, query } = CLIENTS[this.#database]
    return this.exec(service, `${query} ${quoted(sql)}`, user)
  }

  /** Adds random data to Gitea's folder, in steps of 100 MB and files of 1 MB, and waits until the standby has them. */
  async grow(megabytes: number): Promise<void> {
    for (let done = 0; done < megabytes; done += 100) {
      await this.exec(
        'server',
        'cd $(mktemp -dp /data); for n in $(seq 100); do dd if=/dev/urandom of=$n bs=1M count=1; done',
      )
    }
    await this.armed()
  }

  /** Prints the part of the last downtime that has followed the start of Gitea's container. It varies most with the machine. */
  async tellOwnStart(holder: Host): Promise<void> {
    const startedMs = fromWallClock(
      Date.parse(await holder.must(`docker inspect -f {{.State.StartedAt}} ${this.name}`)),
    )
    const writtenMs = this.writer.writes.find(({ atMs }) => atMs > startedMs)?.atMs ?? Number.NaN
    this.site.options.tell(
      `from the start of Gitea's container to its first write: ${seconds(writtenMs - startedMs)}`,
    )
  }

  /** Lets the visitor write during `act`, and prints what it met. @throws Error if a write is lost, or as `verify` does */
  async losesNothing(what: string, act: () => Promise<unknown>): Promise<Writing> {
    const writing = await this.writer.during(act)
    const { acknowledged, failures, gapMs } = writing
    const lost = await this.verify()
    this.site.options.tell(
      `${what}: ${acknowledged} writes acknowledged, ${failures.length} failed, ${lost.length} lost; none for ${seconds(gapMs)}`,
    )
    if (failures.length > 0) this.site.options.tell(`the first failure: ${failures[0]?.trim()}`)
    if (lost.length > 0) throw new Error(`${what} has lost ${JSON.stringify(lost)}`)
    return writing
  }

  /**
   * Checks all data, and returns the acknowledged writes that have been lost since the last call.
   * @throws Error if there were two writers, if data are torn, or if a write is lost although a later write of the same run is kept
   */
  async verify(): Promise<GiteaWrite[]> {
    const { writer, watch, name } = this
    watch.requireOneWriter()
    const { lost, torn } = await this.#withoutUnsynced(
      await eventually(`${name} lists its data`, () => writer.check()),
    )
    if (torn.length > 0) throw new Error(`${name} has rows without their files: ${JSON.stringify(torn)}`)
    for (const write of lost) {
      const next = writer.writes[writer.writes.indexOf(write) + 1]
      if (next !== undefined && !lost.includes(next) && !watch.hasStarted(write.atMs, next.atMs))
        throw new Error(`${name} has lost ${JSON.stringify(write)} and kept ${JSON.stringify(next)}`)
    }
    writer.forget(lost)
    const { service, user, check } = CLIENTS[this.#database]
    const complaint = await this.exec(service, check, user)
    if (complaint !== '') throw new Error(`the database of ${name} is damaged: ${complaint}`)
    const commit = await this.query("select commit_id from branch where name = 'main'")
    await this.exec(
      'server',
      `${GIT} fsck --full --strict; ${GIT} merge-base --is-ancestor ${commit} main`,
      'git',
    )
    return lost
  }

  /**
   * Gitea syncs neither attachments nor commits. A holder that goes on after its own power cut may lack the last of them, as on any
   * disk. This counts those apart, and removes them. Nothing is excused in data that come from a takeover.
   */
  async #withoutUnsynced({ lost, torn }: GiteaDamage): Promise<GiteaDamage> {
    const crashes = this.watch.crashes().slice(this.#crashesSeen)
    if (crashes.length === 0) return { lost, torn }
    this.#crashesSeen += crashes.length
    const isUnsynced = (atMs: number): boolean =>
      crashes.some(
        (cutMs) => cutMs - WRITEBACK_MS < atMs && atMs < cutMs + 1000 && !this.watch.hasStarted(atMs, cutMs),
      )
    // Its SQLite driver does not sync each transaction either.
    const writes = lost.filter(
      ({ kind, atMs }) => (kind === 'commit' || this.#database === 'sqlite') && isUnsynced(atMs),
    )
    const files = torn.filter((file) => isUnsynced(fromWallClock(Date.parse(file.created_at))))
    this.site.options.tell(
      `${this.name} went on after its holder's power cut, without ${files.length} files and ${writes.length} other writes that it had not synced`,
    )
    this.writer.forget(writes)
    for (const file of files) await this.writer.remove(file)
    // This replaces the database's reference to a lost commit.
    await this.writer.write('commit')
    return {
      lost: lost.filter((each) => !writes.includes(each)),
      torn: torn.filter((each) => !files.includes(each)),
    }
  }
}

/** Returns how long before a fault the oldest of the lost writes was acknowledged. */
export function lossMsOf([oldest]: readonly GiteaWrite[], faultAtMs: number): number {
  return Math.max(0, faultAtMs - (oldest?.atMs ?? faultAtMs))
}

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { until } from '../until.ts'
import { ask, askJson } from './http.ts'
import { reservePorts } from './ports.ts'
import { openRelay, type Relay } from './relay.ts'

/** `TEST_ENGINE=etcd` puts the clusters of the real tests, of Patroni's runs and of the nemesis on etcd. */
export const IS_ON_ETCD = process.env.TEST_ENGINE === 'etcd'

/** Why no etcd can be started here; false if one can. */
export function etcdUnavailable(): string | false {
  return spawnSync('etcd', ['--version']).status !== 0 && 'etcd is not installed (Debian: etcd-server)'
}

interface EtcdOptions {
  readonly count?: number
  readonly quotaBytes?: number
  readonly flags?: readonly string[]
  /** Flags for TLS. The endpoints then speak it, and `post` uses a plain port beside them. */
  readonly tls?: readonly string[]
  /** The members reach each other through relays, so that `isolate` works. */
  readonly canSplit?: boolean
}

export interface EtcdMember {
  readonly name: string
  readonly port: number
  readonly peerPort: number
  readonly endpoint: string
  readonly peerUrl: string
}

interface MemberStatus {
  readonly header: { readonly member_id: string; readonly revision: string }
  readonly leader: string
  readonly version: string
}

const url = (port: number, scheme = 'http'): string => `${scheme}://127.0.0.1:${port}`

/** A key or value for etcd's JSON gateway. */
export const base64 = (text: string): string => Buffer.from(text).toString('base64')

/** Real etcd servers on loopback, of the first `etcd` in PATH. They end with this process at the latest. */
export class EtcdServers {
  readonly members: EtcdMember[] = []
  readonly folder = mkdtempSync(join(tmpdir(), 'constellation-etcd-'))
  readonly #options: EtcdOptions
  readonly #ports = reservePorts()
  readonly #relays = new Map<string, Relay[]>()
  readonly #children = new Map<EtcdMember, ChildProcess>()

  private constructor(options: EtcdOptions) {
    this.#options = options
  }

  static async start(options: EtcdOptions = {}): Promise<EtcdServers> {
    const servers = new EtcdServers(options)
    const { count = 3, canSplit, tls } = options
    const next = () => servers.#ports.next()
    for (let i = 1; i <= count; i++) {
      const [port, peerPort] = [await next(), await next()]
      const endpoint = tls ? url(await next(), 'https') : url(port)
      const peerUrl = canSplit ? (await servers.relay('members', peerPort)).url : url(peerPort)
      servers.members.push({ name: `e${i}`, port, peerPort, endpoint, peerUrl })
    }
    await servers.heal()
    return servers
  }

  get endpoints(): string[] {
    return this.members.map(({ endpoint }) => endpoint)
  }

  /** The settings of an agent. The check of the version is off, because Debian has 3.4. */
  get env(): Record<string, string> {
    return {
      CONSTELLATION_CLUSTER_ENGINE: 'etcd',
      CONSTELLATION_ETCD_ENDPOINTS: this.endpoints.join(','),
      CONSTELLATION_ETCD_ALLOW_OLD_VERSION: 'true',
    }
  }

  /** Opens a way to a port for `user`, by default to the first member. */
  async relay(user: string, port = this.members[0]?.port ?? 0): Promise<Relay> {
    const relay = await openRelay(port)
    this.#relays.set(user, [...this.relaysOf(user), relay])
    return relay
  }

  relaysOf(user: string): readonly Relay[] {
    return this.#relays.get(user) ?? []
  }

  /** Cuts a member off from the others. Its requests to them name its URL in a header. */
  isolate({ peerUrl }: EtcdMember): void {
    for (const relay of this.relaysOf('members')) {
      relay.refuses = (request) => relay.url === peerUrl || request.includes(peerUrl)
      relay.reset()
    }
  }

  /** Starts or resumes every member, and waits until all answer. */
  async heal(): Promise<void> {
    for (const relay of this.relaysOf('members')) relay.refuses = () => false
    for (const member of this.members) {
      if (this.#children.has(member)) this.#children.get(member)?.kill('SIGCONT')
      else this.#spawn(member)
    }
    for (const { port } of this.members) await until(async () => (await ask(port, '/health')).status === 200)
  }

  pause(member: EtcdMember): void {
    this.#children.get(member)?.kill('SIGSTOP')
  }

  async kill(members: readonly EtcdMember[] = this.members): Promise<void> {
    const children = members.flatMap((member) => this.#children.get(member) ?? [])
    await Promise.all(children.map((child) => child.kill('SIGKILL') && once(child, 'exit')))
  }

  /** Calls the JSON gateway. */
  post<T>(path: string, body: object = {}, member = this.members[0]): Promise<T> {
    return askJson(member?.port ?? 0, `/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      timeoutMs: 20_000,
    })
  }

  status(member?: EtcdMember): Promise<MemberStatus> {
    return this.post('maintenance/status', {}, member)
  }

  leader(): Promise<EtcdMember> {
    return until(async () => {
      const statuses = await Promise.all(this.members.map((member) => this.status(member)))
      return this.members[statuses.findIndex(({ header, leader }) => header.member_id === leader)]
    })
  }

  async compact(): Promise<void> {
    await this.post('kv/compaction', { revision: (await this.status()).header.revision, physical: true })
  }

  /** Writes as another user of etcd would, until the quota is reached. */
  async fill(): Promise<void> {
    const ballast = { key: base64('ballast'), value: base64('x'.repeat(1 << 20)) }
    await until(
      () =>
        this.post('kv/put', ballast).then(
          () => false,
          (error) => /space exceeded/.test(String(error)),
        ),
      { within: 60_000 },
    )
  }

  /** Does what an operator does about NOSPACE. */
  async makeRoom(): Promise<void> {
    await this.post('kv/deleterange', { key: base64('ballast') })
    await this.compact()
    for (const member of this.members) await this.post('maintenance/defragment', {}, member)
    const { alarms = [] } = await this.post<{ alarms?: object[] }>('maintenance/alarm', { action: 'GET' })
    for (const alarm of alarms) await this.post('maintenance/alarm', { ...alarm, action: 'DEACTIVATE' })
  }

  async close(): Promise<void> {
    await this.kill()
    for (const relay of [...this.#relays.values()].flat()) relay.close()
    this.#ports.release()
    rmSync(this.folder, { recursive: true, force: true })
  }

  #spawn(member: EtcdMember): void {
    const { name, port, peerPort, endpoint, peerUrl } = member
    const { tls, quotaBytes = 0, flags = [] } = this.#options
    const args = [
      ...['--name', name, '--data-dir', join(this.folder, name), `--quota-backend-bytes=${quotaBytes}`],
      ...[
        '--listen-client-urls',
        tls ? `${url(port)},${endpoint}` : url(port),
        '--advertise-client-urls',
        endpoint,
      ],
      ...['--listen-peer-urls', url(peerPort), '--initial-advertise-peer-urls', peerUrl, '--pre-vote'],
      ...['--initial-cluster', this.members.map((each) => `${each.name}=${each.peerUrl}`).join(',')],
      ...(this.members.length === 1 ? ['--heartbeat-interval=20', '--election-timeout=100'] : []),
      ...(tls ?? []),
      ...flags,
    ]
    const env = { PATH: process.env.PATH }
    const child = spawn('setpriv', ['--pdeathsig', 'KILL', '--', 'etcd', ...args], { stdio: 'ignore', env })
    this.#children.set(member, child)
    child.once('exit', () => this.#children.delete(member))
  }
}

/** Three servers if `IS_ON_ETCD`, else null. They take the largest value that an agent can allow. */
export async function etcdIfAsked(options?: EtcdOptions): Promise<EtcdServers | null> {
  return IS_ON_ETCD ? EtcdServers.start({ flags: [`--max-request-bytes=${8 << 20}`], ...options }) : null
}

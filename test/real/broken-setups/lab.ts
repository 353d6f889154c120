import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, openSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { generateClusterKey } from '../../../discovery/mesh/handshake/cluster-key.ts'
import { until } from '../../until.ts'
import { type Finished, runCommand } from '../command.ts'

/** One way to break a cluster. */
export interface Setup {
  /** The only finding that `doctor` may print. */
  readonly code: string
  /** What it must say, the remedy included. */
  readonly says: RegExp
  readonly needs?: readonly string[]
  /** What stands in for the real thing, if anything does. */
  readonly imitated?: string
  /** Breaks it, and answers the hosts on which `doctor` must say so. */
  make(lab: Lab): Promise<readonly Host[]>
  /** Follows the remedy. Then all must be well. */
  mend?(lab: Lab): Promise<unknown>
}

type Settings = Readonly<Record<string, object | string>>

/** A network namespace with its own /etc/constellation, /etc/hosts and /etc/resolv.conf. n1 is that of this process. */
export class Host {
  readonly name: string
  readonly ip: string
  readonly dataDir: string
  readonly #inside: readonly string[]
  #agent: ChildProcess | null = null

  constructor(number: number) {
    this.name = `n${number}`
    this.ip = `10.0.0.${number}`
    this.dataDir = `/srv/${this.name}`
    this.#inside = number === 1 ? [] : ['ip', 'netns', 'exec', this.name]
  }

  get pid(): number {
    if (this.#agent?.pid === undefined) throw new Error(`no agent runs on ${this.name}`)
    return this.#agent.pid
  }

  run(script: string): Promise<Finished> {
    return runCommand('env', [...this.#inside, 'sh', '-ec', script], { timeoutMs: 200_000 })
  }

  /** @throws Error if the script fails */
  async must(script: string): Promise<void> {
    await this.output(script)
  }

  /** What a script prints. @throws Error if it fails */
  async output(script: string): Promise<string> {
    const { code, out, err } = await this.run(script)
    if (code !== 0) throw new Error(`${this.name}: ${script}: ${out}${err}`)
    return out
  }

  /** Starts a script, which ends with the lab. */
  spawn(script: string): ChildProcess {
    const log = openSync(`/srv/${this.name}.log`, 'a')
    return spawn('env', [...this.#inside, 'sh', '-c', script], {
      stdio: ['ignore', log, log],
      env: { PATH: process.env.PATH },
    })
  }

  /** Writes a file below its /etc. */
  etc(name: string, text: string): void {
    const file = this.name === 'n1' ? `/etc/${name}` : `/etc/netns/${this.name}/${name}`
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, text, { mode: name.endsWith('.key') ? 0o600 : 0o644 })
  }

  /** Unless the settings say otherwise, n1 founds the cluster and the others join it. */
  configure({ cluster, ...settings }: Settings = {}): void {
    const config = {
      node: { name: this.name },
      data_dir: this.dataDir,
      mesh: { listen: `${this.ip}:7946` },
      providers: { traefik: {} },
      cluster: {
        key_file: 'cluster.key',
        join: this.name === 'n1' ? [] : ['10.0.0.1:7946'],
        ...Object(cluster),
      },
      ...settings,
    }
    this.etc('constellation/constellation.yaml', JSON.stringify(config))
  }

  /** Starts the agent, or starts it again. `wrapper` stands before its command. */
  async start(settings: Settings = {}, wrapper = ''): Promise<Host> {
    await this.kill('SIGTERM')
    this.configure(settings)
    this.launch(wrapper)
    await this.answers('healthz')
    return this
  }

  /** Starts the agent with the configuration as it is, and does not wait for it. */
  launch(wrapper = ''): void {
    this.#agent = this.spawn(
      `exec ${wrapper} constellation agent --config /etc/constellation/constellation.yaml`,
    )
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    if (this.#agent?.kill(signal)) await once(this.#agent, 'exit')
    this.#agent = null
  }

  async answers(path: string): Promise<void> {
    await until(() => this.must(`curl -fsS 127.0.0.1:8500/${path}`).then(() => true), {
      why: `${this.name} answers /${path}`,
    })
  }

  register(service: object): Promise<void> {
    return this.must(
      `curl -fsS -X PUT 127.0.0.1:8500/v1/agent/service/register -d '${JSON.stringify(service)}'`,
    )
  }

  /** Adds a rule of nftables for arriving packets. */
  filter(rule: string): Promise<void> {
    return this.must(
      `nft 'table inet lab { chain arriving { type filter hook input priority 0; ${rule}; }; }'`,
    )
  }
}

/** Four hosts on a bridge, without a way out. It changes /etc and the network, so it needs the namespaces of `trial.ts`. */
export class Lab {
  readonly key = generateClusterKey()
  readonly n1 = new Host(1)
  readonly n2 = new Host(2)
  readonly n3 = new Host(3)
  readonly n4 = new Host(4)

  async open(): Promise<void> {
    if (process.pid !== 1)
      throw new Error('the lab runs only in namespaces of its own: use npm run broken-setups')
    const { n1, n2, n3, n4 } = this
    await n1.must(`rm -rf /etc/resolv.conf /etc/hosts /etc/constellation /etc/netns; ip link set lo up
      ip link add eth0 address 02:00:00:00:00:01 type bridge; ip addr add ${n1.ip}/24 dev eth0; ip link set eth0 up`)
    for (const host of [n1, n2, n3, n4]) {
      const { name, ip } = host
      host.etc('constellation/cluster.key', this.key)
      host.etc('hosts', '127.0.0.1 localhost\n')
      host.etc('resolv.conf', 'nameserver 127.0.0.53\n')
      if (host === n1) continue
      await n1.must(
        `ip netns add ${name}; ip link add ${name} type veth peer name eth0 netns ${name}; ip link set ${name} master eth0 up`,
      )
      await host.must(`ip link set lo up; ip addr add ${ip}/24 dev eth0; ip link set eth0 up`)
    }
  }

  /** Starts n1, n2 and n3 as three voters. */
  async three(): Promise<void> {
    const hosts = [this.n1, this.n2, this.n3]
    const cluster = { join: hosts.map(({ ip }) => `${ip}:7946`), bootstrap_expect: 3 }
    await Promise.all(hosts.map((host) => host.start({ cluster })))
    for (const host of hosts) await host.answers('readyz')
  }
}

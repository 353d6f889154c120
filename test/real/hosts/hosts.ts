import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { until } from '../../until.ts'
import { type Finished, type Running, runCommand, startCommand } from '../command.ts'
import { unavailable } from '../docker/own-namespace.ts'
import { debianRoot } from './debian-root.ts'

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const COMMAND_MS_MAX = 120_000
const LIFE_MS_MAX = 1_800_000

/** The first process of the namespaces around all hosts. It ends with its input, and the kernel then ends all others. */
const SWITCH = `mount -t tmpfs run /run && mount -t tmpfs hosts "$1" &&
  ip link add lan type bridge && ip link set lan up && echo ready && read -r _`

/** Why hosts cannot be booted on this machine; null if they can. */
export function hostsUnavailable(): string | null {
  const missing = unavailable(['systemd-nspawn', 'mmdebstrap', 'nsenter'])
  if (missing !== null) return missing
  if (!/^ID=debian$/m.test(readFileSync('/etc/os-release', 'utf8'))) return 'needs the apt sources of Debian'
  const probe = `mount -t tmpfs run /run && cd /run && mkdir a b c && mknod null c 1 3 &&
    mount -t overlay -o lowerdir=a,upperdir=b,workdir=c probe a && ip link add type bridge && ip link add type veth &&
    for group; do mkdir "$group" && rmdir "$group" || exit; done`
  const groups = ownControlGroups().map((group) => join(group, `cst-probe-${process.pid}`))
  if (groups.length === 0) return 'needs control groups for systemd'
  const namespaces = ['--net', '--pid', '--fork', '--mount-proc']
  const tried = spawnSync('unshare', [...namespaces, 'sh', '-c', probe, 'sh', ...groups], {
    encoding: 'utf8',
  })
  return tried.status === 0 ? null : `this machine forbids what systemd-nspawn needs: ${tried.stderr.trim()}`
}

/** Minimal Debian hosts that run systemd, on a network that leads nowhere else. Their disks are in memory. */
export class Hosts {
  readonly #folder = mkdtempSync(join(tmpdir(), 'cst-hosts-'))
  readonly #groups = ownControlGroups().map((group) => join(group, basename(this.#folder)))
  readonly #switch: ChildProcess
  readonly #root: string
  readonly #shared: string
  #count = 0

  private constructor(root: string, shared: string) {
    this.#root = root
    this.#shared = shared
    const namespaces = ['--net', '--pid', '--kill-child', '--mount-proc']
    this.#switch = spawn('unshare', [...namespaces, 'sh', '-c', SWITCH, 'sh', this.#folder], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
  }

  /** Makes the network. Each host will see the folder `shared` of this machine as /mnt, and cannot write to it. */
  static async open(shared: string): Promise<Hosts> {
    const hosts = new Hosts(await debianRoot(), shared)
    await until(() => hosts.#switch.stdout?.read(), { why: 'the network of the hosts is there' })
    return hosts
  }

  /** Boots a new host with this host name. The first has the address 10.0.0.1 on eth0, the second 10.0.0.2. */
  async boot(name: string): Promise<Host> {
    const number = ++this.#count
    // Each systemd needs control groups of its own, or it would stop the services of the other hosts.
    const groups = this.#groups.map((group) => join(group, String(number)))
    for (const group of groups) mkdirSync(group, { recursive: true })
    const enter = ['--target', String(childrenOf(this.#switch.pid ?? 0)[0]), '--net', '--mount', '--pid']
    const env = {
      NAME: name,
      NUMBER: String(number),
      BASE: this.#root,
      SHARED: this.#shared,
      DISKS: this.#folder,
    }
    const power = startCommand('nsenter', [...enter, 'sh', join(import.meta.dirname, 'boot.sh'), ...groups], {
      env: { ...env, PATH },
      timeoutMs: LIFE_MS_MAX,
    })
    const host = new Host(name, `10.0.0.${number}`, power)
    await host.booted()
    return host
  }

  /** Ends all hosts at once and removes their files. */
  async close(): Promise<void> {
    this.#switch.stdin?.end()
    if (this.#switch.exitCode === null) await once(this.#switch, 'exit')
    for (const group of this.#groups) await runCommand('find', [group, '-depth', '-type', 'd', '-delete'])
    rmSync(this.#folder, { recursive: true })
  }
}

/** One host. After `systemctl reboot` it boots again with its disk; after `systemctl poweroff` it stays away. */
export class Host {
  readonly name: string
  readonly address: string
  readonly #power: Running

  constructor(name: string, address: string, power: Running) {
    this.name = name
    this.address = address
    this.#power = power
  }

  /**
   * Runs a shell command on the host as root, for at most two minutes.
   * @throws Error if the host is down
   */
  async run(command: string): Promise<Finished> {
    const systemd = systemdBelow(this.#power.pid)
    if (systemd === undefined) throw new Error(`${this.name} is down`)
    const enter = ['--target', String(systemd), '--all', '--root', '--wd']
    // The clock and the kernel belong to this machine.
    const limited = ['setpriv', '--bounding-set=-sys_time,-sys_module']
    return runCommand('nsenter', [...enter, ...limited, 'sh', '-ec', command], {
      env: { PATH, HOME: '/root', DEBIAN_FRONTEND: 'noninteractive' },
      timeoutMs: COMMAND_MS_MAX,
    })
  }

  /**
   * Runs a shell command and answers its trimmed output.
   * @throws Error with all its output unless it ends with 0
   */
  async must(command: string): Promise<string> {
    const { code, out, err } = await this.run(command)
    if (code !== 0) throw new Error(`${this.name}: ${command} ended with ${code}:\n${out}${err}`)
    return out.trim()
  }

  /** Waits until the host has started its services. Answers an id that differs for each boot. */
  booted(): Promise<string> {
    const ask = 'systemctl is-active --quiet multi-user.target; cat /proc/sys/kernel/random/boot_id'
    return until(() => this.must(ask), {
      within: 60_000,
      why: () => [`${this.name} boots`, this.#power.out().slice(-1000), this.#power.err().slice(-1000)],
    })
  }
}

function childrenOf(pid: number): number[] {
  const { stdout } = spawnSync('ps', ['-o', 'pid=', '--ppid', String(pid)], { encoding: 'utf8' })
  return stdout.split('\n').filter(Boolean).map(Number)
}

function systemdBelow(pid: number): number | undefined {
  if (!existsSync(`/proc/${pid}`)) return undefined
  if (readFileSync(`/proc/${pid}/comm`, 'utf8') === 'systemd\n') return pid
  return childrenOf(pid).map(systemdBelow).find(Boolean)
}

/** The folders of this process's control groups, in the hierarchies in which systemd keeps track of processes. */
function ownControlGroups(): string[] {
  const own = readFileSync('/proc/self/cgroup', 'utf8')
  const unified = /^0::(.*)$/m.exec(own)?.[1]
  const named = /:name=systemd:(.*)$/m.exec(own)?.[1]
  return [`${unified}`, `unified${unified}`, `systemd${named}`]
    .map((group) => join('/sys/fs/cgroup', group))
    .filter((group) => existsSync(join(group, 'cgroup.procs')))
}

/* Two or three hosts with the Debian package and a Docker engine each, on which several sequences are played side by side. */

import { copyFileSync, existsSync, globSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { basename, join } from 'node:path'
import { type HttpResponse, httpRequest } from '../../runtime/http-request.ts'
import { api } from '../lab/contenders/constellation.ts'
import { PROJECTS_DIR } from '../lab/lab.ts'
import { dockerHosts } from '../lab/machines/docker-hosts.ts'
import { type Running, startCommand } from '../real/command.ts'
import type { Host } from '../real/hosts/host.ts'
import { Hosts, LIFE_MS_MAX } from '../real/hosts/hosts.ts'
import { until } from '../until.ts'
import { ADMIN_PATH, userOf } from './compose.ts'

export const HOST_NAMES = ['n1', 'n2', 'n3'] as const
/** The files from which each project's image is made. */
export const IMAGE_FILES = '/root/busybox.tar'
/** Where the hosts find libfaketime, if this machine has it. */
export const FAKETIME = '/mnt/libfaketimeMT.so.1'
/** Where the hosts find bindfs, with its library beside it, if this machine has it. */
export const BINDFS = '/mnt/bindfs'
/** The text of every page that a project serves. */
export const PAGE = 'the page of the application'
/** The login that the cluster has for `--middleware`. */
export const MIDDLEWARE = 'password'
/** With logins, the routers of a service that has gone stay only this long. Ten minutes would hide what happens afterwards. */
export const GRACE_SECONDS = 3
const VISITOR_ADDRESS = '10.0.0.100'
/** These folders are on one ext4 disk, which can be filled, and which loses unsynced writes in a power cut. */
const ON_DISK = [PROJECTS_DIR, '/srv', '/home']
/** A CGI program that creates and syncs the file that its query names. */
const MARK = `'#!/bin/sh -e' 'touch $QUERY_STRING' 'sync -f $QUERY_STRING' 'printf "Content-Type: text/plain\\r\\n\\r\\nwritten"'`
const PACK_IMAGE = `cd "$(mktemp -d)"; chmod 755 .; mkdir -p bin tmp www/cgi-bin; cp /bin/busybox bin/
  printf '%s\\n' ${MARK} >www/cgi-bin/mark; chmod 755 www/cgi-bin/mark
  mkdir www${ADMIN_PATH}; echo ${PAGE} | tee www/index.html >www${ADMIN_PATH}/index.html
  for applet in $(bin/busybox --list); do [ -e bin/$applet ] || ln -s busybox bin/$applet; done; tar -cf ${IMAGE_FILES} .`
/** Docker's own address pools have room for only 30 networks. */
const ENGINE = JSON.stringify({ 'default-address-pools': [{ base: '172.20.0.0/14', size: 24 }] })

export class Cluster {
  readonly hosts: readonly Host[]
  /** Whether the hosts can be given a wrong clock. */
  readonly hasFaketime: boolean
  /** Whether the hosts can mount a folder through FUSE. */
  readonly hasBindfs: boolean
  /** Whether the installed package has a trash. */
  hasTrash = false
  /** Whether it has `recovery-kit`. */
  hasKit = false
  /** True while a disk is kept full, so that projects may stay down. */
  hasFullDisk = false
  /** The times of snapshots mean nothing once this is true. */
  hadWrongClock = false
  /** When each host last lost an image or a port behind the product's back. */
  readonly disturbedMs = new Map<string, number>()
  /** The subcommands that `constellation projects` has in the installed package. */
  commands: readonly string[] = []
  /** Whether `deploy` has `--verbose` in the installed package. Before 0.8.0 it always prints every step. */
  hasVerboseDeploy = false
  /** Whether the installed package has `deploy --confirm-writes`, and the hosts run Traefik. */
  canConfirm = false
  /** A token that may only operate the projects; null if the installed package knows no such right. */
  operatingToken: string | null = null
  readonly #network: Hosts
  /** The socket of `relay.ts`. */
  readonly #relaySocket: string
  #relay: Running | undefined

  private constructor(
    network: Hosts,
    shared: string,
    hosts: readonly Host[],
    hasFaketime: boolean,
    hasBindfs: boolean,
  ) {
    this.#network = network
    this.#relaySocket = join(shared, 'visitor.sock')
    this.hosts = hosts
    this.hasFaketime = hasFaketime
    this.hasBindfs = hasBindfs
  }

  /** Boots the hosts, which see the folder `shared` with the package as /mnt. The product is not installed yet. */
  static async boot(shared: string, size: number): Promise<Cluster> {
    const [library] = globSync('/usr/lib/*/faketime/libfaketimeMT.so.1')
    if (library !== undefined) copyFileSync(library, join(shared, 'libfaketimeMT.so.1'))
    const fuse = globSync(['/usr/bin/bindfs', '/usr/lib/*/libfuse{,3}.so.?'])
    for (const file of fuse) copyFileSync(file, join(shared, basename(file)))
    const network = await Hosts.open(shared, { ...(await dockerHosts()), onDisk: ON_DISK })
    try {
      const hosts = await Promise.all(HOST_NAMES.slice(0, size).map((name) => network.boot(name)))
      return new Cluster(network, shared, hosts, library !== undefined, fuse.includes('/usr/bin/bindfs'))
    } catch (error) {
      await network.close()
      throw error
    }
  }

  /** Installs the package and forms the cluster. @throws Error with the output of the command that failed */
  async install(needs: { readonly confirms: boolean; readonly hasLogins: boolean }): Promise<void> {
    const needsTraefik = needs.confirms || needs.hasLogins
    const prepare = `dpkg -i /mnt/constellation.deb; echo '${ENGINE}' >/etc/docker/daemon.json; systemctl restart docker
      ${PACK_IMAGE}`
    await Promise.all(this.hosts.map((host) => host.must(prepare, '', 300_000)))
    const [first, ...others] = this.hosts as [Host, ...Host[]]
    const printed = await first.must(
      `constellation init --no-access --docker --projects${needsTraefik ? ' --traefik' : ''}`,
    )
    const join = /constellation join .*/.exec(printed)?.[0] ?? ''
    await Promise.all(others.map((host) => host.must(`${join} --wait 2m`, '', 180_000)))
    this.commands = (await first.must('constellation projects --help')).match(/(?<=^ {2})[a-z]+/gm) ?? []
    const help = await first.must('constellation deploy --help')
    this.hasVerboseDeploy = help.includes('--verbose')
    this.canConfirm = needsTraefik && help.includes('confirm-writes')
    this.hasTrash = (await first.run('constellation projects data --help')).out.includes('--recover')
    this.hasKit = (await first.must('constellation help --all')).includes('recovery-kit')
    await this.whole()
    if (needs.hasLogins) await this.#prepareLogins(first)
    await this.#addColleague(first)
  }

  async #prepareLogins(first: Host): Promise<void> {
    const middlewares = JSON.stringify({ [MIDDLEWARE]: { basicAuth: { users: [userOf()] } } })
    await first.must(
      `cat >/root/login.yaml; constellation traefik middlewares set /root/login.yaml
      constellation settings set providers.traefik.grace ${GRACE_SECONDS}s`,
      middlewares,
    )
    const [program = '', ...words] = await this.#network.connect('visitor', VISITOR_ADDRESS)
    const relay = [process.execPath, join(import.meta.dirname, 'relay.ts'), this.#relaySocket]
    rmSync(this.#relaySocket, { force: true })
    this.#relay = startCommand(program, [...words, ...relay], { timeoutMs: LIFE_MS_MAX })
    await until(() => existsSync(this.#relaySocket), { why: () => ['the relay listens', this.#relay?.err()] })
  }

  /** Asks a port of a host over HTTP, from a machine beside the hosts. It needs a cluster with logins. @throws HttpRequestError */
  get(host: Host, port: number, path: string, headers: Record<string, string>): Promise<HttpResponse> {
    const createConnection = () => {
      const socket = connect(this.#relaySocket)
      socket.write(`${host.address} ${port}\n`)
      return socket
    }
    const limits = { timeoutMs: 3_000, bytesMax: 1 << 16 }
    return httpRequest(`http://localhost${path}`, { ...limits, headers, connection: { createConnection } })
  }

  async #addColleague(first: Host): Promise<void> {
    const rules = 'project_prefix "p" { policy = "operate" }'
    if (!(await first.must('constellation access check --help')).includes('--kind project')) return
    await first.must('constellation access policy create colleague --rules -', rules)
    this.operatingToken = (
      await first.must('constellation access token create --policy colleague 2>/dev/null')
    ).trim()
    await first.must('constellation access enable --force')
  }

  /** @throws Error if no host has this name */
  host(name: string): Host {
    const found = this.hosts.find((host) => host.name === name)
    if (found === undefined) throw new Error(`no host is called "${name}"`)
    return found
  }

  get names(): string[] {
    return this.hosts.map(({ name }) => name)
  }

  /** The hosts that have power. */
  get living(): Host[] {
    return this.hosts.filter(({ isOn }) => isOn)
  }

  /** Boots the hosts that are off, and waits until each knows that all run projects. Three hosts must all vote, and two must have a leader. */
  async whole(): Promise<void> {
    await Promise.all(this.hosts.filter(({ isOn }) => !isOn).map((host) => host.boot()))
    const isWhole = async (host: Host): Promise<boolean> => {
      const nodes = await api<{ status: string; role: string }[]>(host, 'nodes')
      const roles = nodes.flatMap(({ status, role }) => (status === 'alive' ? role : []))
      const { length } = this.hosts
      const hasVoters = length === 2 || roles.every((role) => /voter|leader/.test(role))
      return (
        roles.length === length &&
        hasVoters &&
        roles.includes('leader') &&
        (await api<{ hosts: string[] }>(host, 'projects')).hosts.length === length
      )
    }
    for (const host of this.hosts)
      await until(() => isWhole(host), { within: 180_000, why: `${host.name} knows the whole cluster` })
  }

  close(): Promise<void> {
    this.#relay?.signal('SIGKILL')
    return this.#network.close()
  }
}

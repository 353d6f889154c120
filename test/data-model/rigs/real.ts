/* Debian hosts under systemd-nspawn, each with the package and an engine of its own. */

import {
  chmodSync,
  copyFileSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  mkdtempSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { type HttpResponse, httpRequest } from '../../../runtime/http-request.ts'
import { ROOT, run } from '../../../scripts/package/files.ts'
import { dockerHosts, dockerHostsUnavailable } from '../../lab/machines/docker-hosts.ts'
import { ARCHITECTURE } from '../../packages/built.ts'
import { type Running, runCommand, startCommand } from '../../real/command.ts'
import { disksUnavailable } from '../../real/hosts/disk.ts'
import { Hosts, LIFE_MS_MAX } from '../../real/hosts/hosts.ts'
import { until } from '../../until.ts'
import { onHost, PROJECTS_DIR } from '../observe.ts'
import { type Host, IMAGE_FILES, type Rig, SITE, VISIT } from './rig.ts'

const VISITOR_ADDRESS = '10.0.0.100'
/** These folders are on one ext4 disk, which can be filled, and which loses unsynced writes in a power cut. */
const ON_DISK = [PROJECTS_DIR, '/srv', '/home']
/** What the hosts take from this machine: libfaketime for a wrong clock, and bindfs for a file server. */
const LENT = ['/usr/lib/*/faketime/libfaketimeMT.so.1', '/usr/bin/bindfs', '/usr/lib/*/libfuse{,3}.so.?']
const CLOCK_DROP_IN = '/run/systemd/system/constellation.service.d/clock.conf'
const IMAGE_MS_MAX = 120_000
/** Docker's own address pools have room for only 30 networks. */
const ENGINE = JSON.stringify({ 'default-address-pools': [{ base: '172.20.0.0/14', size: 24 }] })
const PREPARE = `dpkg -i /mnt/constellation.deb; echo '${ENGINE}' >/etc/docker/daemon.json; systemctl restart docker
  cd "$(mktemp -d)"; chmod 755 .; mkdir bin tmp; cp /bin/busybox bin/; cp -r /mnt/www .
  for applet in $(bin/busybox --list); do [ -e bin/$applet ] || ln -s busybox bin/$applet; done; tar -cf ${IMAGE_FILES} .`

/** Returns a new folder with all that the hosts install. The package is built unless one is given. @throws Error if this machine lacks something */
export async function prepareRealHosts(deb: string | undefined): Promise<string> {
  const lacking = LENT.find((pattern) => globSync(pattern).length === 0)
  const reason = dockerHostsUnavailable() ?? disksUnavailable() ?? (lacking && `needs ${lacking}`)
  if (reason) throw new Error(reason)
  const folder = mkdtempSync(join(tmpdir(), 'cst-data-model-'))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  chmodSync(folder, 0o755)
  for (const file of globSync(LENT)) copyFileSync(file, join(folder, basename(file)))
  for (const [path, text] of Object.entries(SITE)) {
    mkdirSync(dirname(folder + path), { recursive: true })
    writeFileSync(folder + path, text, { mode: 0o755 })
  }
  const file = join(folder, 'constellation.deb')
  if (deb !== undefined) copyFileSync(deb, file)
  else {
    const words = ['deb', '--quick', '--arch', ARCHITECTURE, '--output', folder]
    await run(process.execPath, [join(ROOT, 'scripts/package/main.ts'), ...words])
    renameSync(globSync(join(folder, '*.deb'))[0] ?? '', file)
  }
  return folder
}

export class RealRig implements Rig {
  hosts: readonly Host[] = []
  readonly #network: Hosts
  /** The socket of `relay.ts`. */
  readonly #relaySocket: string
  #relay: Running | undefined

  private constructor(network: Hosts, shared: string) {
    this.#network = network
    this.#relaySocket = join(shared, 'visitor.sock')
  }

  /** Makes the network for hosts that see the folder of `prepareRealHosts` as /mnt. */
  static async open(shared: string): Promise<RealRig> {
    return new RealRig(await Hosts.open(shared, { ...(await dockerHosts()), onDisk: ON_DISK }), shared)
  }

  /** Boots the hosts and the visitor's machine, and installs the package. */
  async boot(names: readonly string[]): Promise<void> {
    this.hosts = await Promise.all(names.map((name) => this.#network.boot(name)))
    await Promise.all(this.hosts.map((host) => host.must(PREPARE)))
    const [program = '', ...words] = await this.#network.connect('visitor', VISITOR_ADDRESS)
    const relay = [process.execPath, join(import.meta.dirname, 'relay.ts'), this.#relaySocket]
    rmSync(this.#relaySocket, { force: true })
    this.#relay = startCommand(program, [...words, ...relay], { timeoutMs: LIFE_MS_MAX })
    await until(() => existsSync(this.#relaySocket), { why: () => ['the relay listens', this.#relay?.err()] })
  }

  get(host: Host, port: number, path: string, headers: Record<string, string>): Promise<HttpResponse> {
    const createConnection = () => {
      const socket = connect(this.#relaySocket)
      socket.write(`${host.address} ${port}\n`)
      return socket
    }
    return httpRequest(`http://localhost${path}`, { ...VISIT, headers, connection: { createConnection } })
  }

  async setClock(host: Host, days: number): Promise<void> {
    const variables = `LD_PRELOAD=/mnt/libfaketimeMT.so.1 FAKETIME=${days > 0 ? '+' : ''}${days}d FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1`
    const write = `mkdir -p ${dirname(CLOCK_DROP_IN)}; cat >${CLOCK_DROP_IN}; systemctl daemon-reload`
    await host.must(write, days === 0 ? '' : `[Service]\nEnvironment=${variables}\n`)
  }

  async serveFolder(host: Host, exported: string, point: string): Promise<void> {
    const unit = `[Unit]\nBefore=docker.service constellation.service\n[Install]\nWantedBy=multi-user.target
[Service]\nType=forking\nEnvironment=LD_LIBRARY_PATH=/mnt\nExecStartPre=-mknod /dev/fuse c 10 229\nExecStart=/mnt/bindfs ${exported} ${point}\n`
    const name = basename(point)
    await host.must(
      `cat >/etc/systemd/system/${name}.service; systemctl enable --now ${name}; mountpoint ${point}`,
      unit,
    )
  }

  /** It reads a copy on this machine, since btrfs cannot tell on a host whether the image is mounted. */
  async namesInImage(host: Host, image: string): Promise<string[]> {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'cst-image-'))
    const script = 'cp --sparse=always "$0" image; btrfs -vv restore --dry-run --snapshots image .'
    const options = { cwd: folder.path, timeoutMs: IMAGE_MS_MAX }
    const { code, out, err } = await runCommand('sh', ['-ec', script, onHost(host, image)], options)
    if (code !== 0) throw new Error(`the pool ${image} cannot be read: ${err}`)
    return out.split('\n').map((line) => basename(line))
  }

  close(): Promise<void> {
    this.#relay?.signal('SIGKILL')
    return this.#network.close()
  }
}

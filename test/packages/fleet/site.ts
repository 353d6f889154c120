import { hash } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { writeTree } from '../../../scripts/package/files.ts'
import { runCommand, startCommand } from '../../real/command.ts'
import { debianRoot } from '../../real/hosts/debian-root.ts'
import type { Host } from '../../real/hosts/host.ts'
import { Hosts } from '../../real/hosts/hosts.ts'
import { until } from '../../until.ts'

const PACKAGES = ['openssh-server', 'cloud-init']
const CONTROL = '10.0.0.100'
/** With NoCloud alone, cloud-init asks no metadata address. The rest keeps it off the disk and the network that the host was given. */
const CLOUD_CONFIG = `datasource_list: [NoCloud]
network: { config: disabled }
growpart: { mode: "off" }
resize_rootfs: false
locale: false
ssh_deletekeys: false
`

/** Where the hosts find the files of `Site.folder`. */
export const FILES_URL = `http://${CONTROL}:8000`

/** Hosts as a provider hands them over, and a machine of the operator on their network. */
export interface Site {
  readonly hosts: Hosts
  /** The hosts see it as /mnt, and at {@link FILES_URL}. */
  readonly folder: string
  /** The words that run a program on the machine of the operator. */
  readonly control: readonly string[]
}

/** The files of a Debian with sshd, Python and cloud-init. */
function fleetRoot(): Promise<string> {
  return debianRoot(PACKAGES)
}

/** Makes the network. Every host will have sshd, Python, cloud-init and these `files`. */
export async function openSite(t: Test, files: Readonly<Record<string, string>>): Promise<Site> {
  const [folder, layer] = [
    mkdtempSync(join(tmpdir(), 'cst-fleet-')),
    mkdtempSync(join(tmpdir(), 'cst-layer-')),
  ]
  writeTree(join(layer, 'root'), { 'etc/cloud/cloud.cfg.d/99-lab.cfg': CLOUD_CONFIG, ...files })
  const hosts = await Hosts.open(folder, { layers: [join(layer, 'root'), await fleetRoot()] })
  // The server ends with the network.
  t.teardown(async () => {
    await hosts.close()
    for (const each of [folder, layer]) rmSync(each, { recursive: true })
  })
  const control = await hosts.connect('control', CONTROL)
  const [program = '', ...words] = control
  const serve = ['python3', '-u', '-m', 'http.server', '--bind', CONTROL, '--directory', folder]
  const server = startCommand(program, [...words, ...serve], { timeoutMs: 3_600_000 })
  await until(() => server.out().includes('Serving'), { within: 120_000, why: server.err })
  return { hosts, folder, control }
}

/** The SHA-256 of a file, in hex. */
export function sha256Of(file: string): string {
  return hash('sha256', readFileSync(file))
}

/** Writes another build of a package, with the same version and with these lines in a drop-in of its unit. */
export async function rebuild(deb: string, target: string, lines: string): Promise<void> {
  const script = `dpkg-deb -R "$1" "$2.tree"; cd "$2.tree"
    file=usr/lib/systemd/system/constellation.service.d/build.conf
    cat >$file; md5sum $file >>DEBIAN/md5sums
    dpkg-deb -Znone -b . "$2"; rm -r "$2.tree"`
  const input = `[Service]\n${lines}\n`
  const { code, err } = await runCommand('sh', ['-ec', script, 'sh', deb, target], {
    input,
    timeoutMs: 240_000,
  })
  if (code !== 0) throw new Error(`${target} could not be built: ${err}`)
}

/** What the agent of a host knows of its Raft group. */
export async function raftOf(host: Host): Promise<{
  readonly clusterId: string
  readonly leader: string
  readonly peers: readonly { readonly name: string; readonly voter: boolean }[]
}> {
  return JSON.parse(await ask(host, '/api/v1/raft'))
}

/** The body of a GET on the socket of the agent. It costs less than a command. */
export function ask(host: Host, path: string): Promise<string> {
  return host.must(`curl -sSf --unix-socket /run/constellation/agent.sock 'http://localhost${path}'`)
}

/** Waits until these hosts, and no others, are one cluster with three voters. Answers its id. */
export function oneCluster(hosts: readonly Host[]): Promise<string> {
  const names = hosts.map(({ name }) => name).join()
  return until(
    async () => {
      const views = await Promise.all(hosts.map(raftOf))
      const id = views[0]?.clusterId
      const isWhole = views.every(
        ({ clusterId, peers }) =>
          clusterId === id &&
          peers
            .map(({ name }) => name)
            .sort()
            .join() === names &&
          peers.filter(({ voter }) => voter).length === 3,
      )
      return isWhole && id
    },
    { within: 120_000, why: () => hosts.map(raftOf) },
  )
}

/* Plays scenes with the arm64 package on a whole host under qemu, beside one with this machine's processor. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { dockerHostsUnavailable } from '../../lab/machines/docker-hosts.ts'
import { missingPrograms } from '../../real/dns-tools.ts'
import type { Host } from '../../real/hosts/host.ts'
import { Hosts } from '../../real/hosts/hosts.ts'
import { ARCHITECTURE, PACKAGES } from '../built.ts'
import { EMULATED_MS_MAX } from './guest.ts'
import { playInTurn, type Scenes } from './scenes.ts'
import { installedHosts, type TwoHosts } from './two-processors.ts'

/** The processors and memory pages of a Raspberry Pi 4 and 5. `TEST_PI=5` chooses the second. */
const MODEL =
  process.env.TEST_PI === '5'
    ? { cpu: 'cortex-a76', kernel: 'linux-image-arm64-16k', pageBytes: '16384' }
    : { cpu: 'cortex-a72', kernel: 'linux-image-arm64', pageBytes: '4096' }
const skip =
  dockerHostsUnavailable() ??
  (ARCHITECTURE === 'amd64'
    ? missingPrograms({ 'qemu-system-aarch64': 'qemu-system-arm', depmod: 'kmod' })
    : 'needs amd64')

const FOUNDING: Scenes<TwoHosts> = {
  async '`init` founds a cluster that the other processor joins'(t, { pi, n2 }) {
    t.equal(await pi.must('uname -m; getconf PAGESIZE'), `aarch64\n${MODEL.pageBytes}`)
    const printed = await pi.must('constellation init --access --docker --projects')
    const [line = 'false'] = /constellation join \S+/.exec(printed) ?? []
    await n2.must(`${line} --docker --projects`)
  },
}

/** Runs `constellation` with the patience that an emulated member needs. */
export function command(host: Host, words: string): Promise<string> {
  return host.must(`constellation ${words}`, '', EMULATED_MS_MAX)
}

/** Forms a cluster of both hosts, and then plays the scenes. */
export function playOnArm64(scenes: Scenes<TwoHosts>): void {
  t.test('on arm64', { skip }, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'cst-guest-'))
    const network = await Hosts.open(PACKAGES)
    t.teardown(async () => {
      await network.close()
      rmSync(folder, { recursive: true })
    })
    const hosts = await installedHosts(MODEL, network, folder)
    await playInTurn(t, { ...FOUNDING, ...scenes }, hosts, hosts.pi)
  })
}

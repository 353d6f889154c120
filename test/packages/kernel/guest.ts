import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../../../scripts/package/files.ts'
import { PROJECTS_DIR, quoted } from '../../lab/lab.ts'
import { eventually } from '../../lab/scenes.ts'
import { type Running, runCommand, startCommand } from '../../real/command.ts'
import { debianRoot, extractedRoot } from '../../real/hosts/debian-root.ts'
import { type Host, PATH } from '../../real/hosts/host.ts'
import type { Hosts } from '../../real/hosts/hosts.ts'

/** How long anything may take under emulation. */
export const EMULATED_MS_MAX = 600_000
const LIFE_MS_MAX = 2 * 3_600_000
const FOR_BOOT = ['udev', 'kmod', 'apparmor', 'mount', 'passwd']
const FOR_DOCKER = ['docker.io', 'docker-cli', 'docker-compose', 'iptables']
const FOR_DATA = ['btrfs-progs', 'rsync', 'restic', 'attr', 'acl']
const FOR_ARM64 = ['busybox-static', 'mawk', 'libstdc++6']
const COPY_HOST = `cd "$1"; cp -ax "$2/." root; cp -ax "$2/var/lib/docker" "$2/var/lib/containerd" "$2${PROJECTS_DIR}" root/var/lib
  mv root/boot/kernel root/boot/initrd .`
const MAKE_DISK = 'cd "$1"; mke2fs -q -t ext4 -d root disk 40G; rm -r root'
const MAKE_CABLE = `ip link add lan up type bridge; ip tuntap add tap0 mode tap
  for port in eth0 tap0; do ip link set $port master lan up; done`
const KERNEL_ARGUMENTS = [
  'root=/dev/vda rootfstype=ext4 rw net.ifnames=0 loglevel=4',
  // AppArmor also logs what a profile denies silently, and the kernel drops no such line.
  'apparmor.audit=noquiet sysctl.kernel.printk_ratelimit=0',
  // These only save the emulator time.
  'mitigations=off init_on_alloc=0 tsc=reliable no_timer_check cryptomgr.notests nowatchdog systemd.show_status=error',
].join(' ')
/** A newer processor has instructions that are slow to emulate. */
const PC: Board = { emulator: 'qemu-system-x86_64 -machine q35 -cpu Westmere', console: 'ttyS0', cores: 1 }

/** The hardware of a guest. */
interface Board {
  readonly emulator: string
  /** The kernel's name for the serial port. */
  readonly console: string
  readonly cores: number
}

/** A kind of machine for arm64. */
export interface ArmModel {
  /** The emulator's name for the processor. */
  readonly cpu: string
  /** The name of Debian's package. */
  readonly kernel: string
}

/** Without KVM, which CI lacks, each core of the guest needs a whole one. */
function qemuFor({ emulator, console, cores }: Board): string {
  return `echo -15 >/proc/self/autogroup; exec nice -n -15 ${emulator} -nodefaults -display none -serial stdio -accel tcg -smp ${cores} -m 3G \
    -kernel kernel -initrd initrd -append 'console=${console} ${KERNEL_ARGUMENTS}' -drive file=disk,format=raw,if=virtio,cache=unsafe \
    -netdev tap,id=lan,ifname=tap0,script=no,downscript=no -device virtio-net-pci,netdev=lan,romfile=`
}

/** The files of Debian 13 with its kernel, AppArmor and Docker. */
export function guestRoot(): Promise<string> {
  return debianRoot(
    ['linux-image-amd64', 'tiny-initramfs', ...FOR_BOOT, ...FOR_DOCKER, ...FOR_DATA],
    'trixie',
  )
}

/** An emulated machine on the switch of other hosts. It ends with their network. */
export class Guest {
  readonly #board: Board
  readonly #address: string
  readonly #folder: string
  readonly #enterEmulator: readonly string[]
  readonly #enterTerminal: readonly string[]
  #qemu: Running | undefined

  private constructor(board: Board, address: string, folder: string, emulator: string[], terminal: string[]) {
    this.#board = board
    this.#address = address
    this.#folder = folder
    this.#enterEmulator = emulator
    this.#enterTerminal = terminal
  }

  /**
   * Ends a host that was made of {@link guestRoot}, and returns a guest with its files and its address, which is still off.
   * What was installed on the host thus costs no emulation. The disk is a file in `folder`.
   */
  static async replace(host: Host, network: Hosts, folder: string): Promise<Guest> {
    await host.must('sh -s', readFileSync(script('prepare.sh'), 'utf8'))
    await run('sh', ['-ec', COPY_HOST, 'sh', folder, `/proc/${host.pid}/root`], { PATH })
    await host.wipe()
    return Guest.#assemble(PC, host.address, network, folder)
  }

  /** Returns a guest with Debian 13 for arm64 and Docker, which is still off. It has the files `given` in /root, and its disk in `folder`. */
  static async arm64(
    { cpu, kernel }: ArmModel,
    given: readonly string[],
    network: Hosts,
    folder: string,
  ): Promise<Guest> {
    const packages = [kernel, ...FOR_ARM64, ...FOR_BOOT, ...FOR_DOCKER, ...FOR_DATA]
    const system = await extractedRoot(packages, 'trixie', 'arm64')
    await run('sh', [script('configure.sh'), system, folder, ...given], { PATH })
    // On a slow machine, the agent and Docker keep one core of this emulator busy even while they rest.
    const board = { emulator: `qemu-system-aarch64 -machine virt -cpu ${cpu}`, console: 'ttyAMA0', cores: 2 }
    return Guest.#assemble(board, '10.0.0.100', network, folder)
  }

  /** `folder` has the files `kernel` and `initrd`, and the folder `root`, which becomes the disk. */
  static async #assemble(board: Board, address: string, network: Hosts, folder: string): Promise<Guest> {
    await run('sh', [script('units.sh'), join(folder, 'root'), address], { PATH })
    await run('sh', ['-ec', MAKE_DISK, 'sh', folder], { PATH })
    const emulator = await network.connect('emulator', '10.0.0.101')
    await run('env', [...emulator, 'sh', '-ec', MAKE_CABLE], { PATH })
    return new Guest(board, address, folder, emulator, await network.connect('terminal', '10.0.0.102'))
  }

  /** What the console has shown since the guest was switched on. */
  get console(): string {
    return `${this.#qemu?.out()}${this.#qemu?.err()}`
  }

  /** Switches the guest on, and waits for its services. */
  async boot(): Promise<void> {
    const words = [...this.#enterEmulator, 'env', '-C', this.#folder, 'sh', '-c', qemuFor(this.#board)]
    this.#qemu = startCommand('setsid', words, { timeoutMs: LIFE_MS_MAX })
    await this.#booted('')
  }

  /** Types `systemctl reboot`, and waits for the services of the next boot. */
  async reboot(): Promise<void> {
    const boot = await this.#booted('')
    // The shutdown may end the shell before it answers.
    await this.must('systemctl reboot').catch(() => {})
    await this.#booted(boot)
  }

  /**
   * Runs a shell command as root, and returns its trimmed output and errors.
   * @throws Error with that output unless it ends with 0
   */
  async must(command: string): Promise<string> {
    const { out, err } = await runCommand(
      'env',
      [...this.#enterTerminal, 'busybox', 'nc', '-w', '3', this.#address, '23'],
      { input: `sh -ec ${quoted(command)} </dev/null; echo "ended with $?"\n`, timeoutMs: EMULATED_MS_MAX },
    )
    const [, text] = /^(.*)ended with 0\n$/s.exec(out) ?? []
    if (text === undefined) throw new Error(`in the guest, ${command}:\n${out}${err}`)
    return text.trim()
  }

  /** Waits until a boot other than `earlier` has started its services, and returns its id. */
  #booted(earlier: string): Promise<string> {
    const ask = `grep -vx '${earlier}' /proc/sys/kernel/random/boot_id; systemctl is-system-running --quiet --wait || true`
    return eventually('the guest boots', () => this.must(ask), EMULATED_MS_MAX)
  }
}

function script(name: string): string {
  return join(import.meta.dirname, name)
}

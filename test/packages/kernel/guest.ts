import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../../../scripts/package/files.ts'
import { PROJECTS_DIR, quoted } from '../../lab/lab.ts'
import { eventually } from '../../lab/scenes.ts'
import { type Running, runCommand, startCommand } from '../../real/command.ts'
import { debianRoot } from '../../real/hosts/debian-root.ts'
import { type Host, PATH } from '../../real/hosts/host.ts'
import type { Hosts } from '../../real/hosts/hosts.ts'

/** How long anything may take under emulation. */
export const EMULATED_MS_MAX = 600_000
const LIFE_MS_MAX = 2 * 3_600_000
const FOR_BOOT = ['linux-image-amd64', 'tiny-initramfs', 'udev', 'kmod', 'apparmor', 'mount', 'passwd']
const FOR_DOCKER = ['docker.io', 'docker-cli', 'docker-compose', 'iptables']
const FOR_DATA = ['btrfs-progs', 'rsync', 'restic', 'attr', 'acl']
const MAKE_DISK = `cd "$1"; cp -ax "$2/." root; cp -ax "$2/var/lib/docker" "$2/var/lib/containerd" "$2${PROJECTS_DIR}" root/var/lib
  mv root/boot/kernel root/boot/initrd .; mke2fs -q -t ext4 -d root disk 40G; rm -r root`
const MAKE_CABLE = `ip link add lan up type bridge; ip tuntap add tap0 mode tap
  for port in eth0 tap0; do ip link set $port master lan up; done`
const KERNEL_ARGUMENTS = [
  'root=/dev/vda rootfstype=ext4 rw console=ttyS0 net.ifnames=0 loglevel=4',
  // AppArmor also logs what a profile denies silently, and the kernel drops no such line.
  'apparmor.audit=noquiet sysctl.kernel.printk_ratelimit=0',
  // These only save the emulator time.
  'mitigations=off init_on_alloc=0 tsc=reliable no_timer_check cryptomgr.notests nowatchdog systemd.show_status=error',
].join(' ')
/** Without KVM, which CI lacks, the guest needs a whole core. A newer processor has instructions that are slow to emulate. */
const QEMU = `echo -15 >/proc/self/autogroup; exec nice -n -15 qemu-system-x86_64 -nodefaults -display none -serial stdio -machine q35 -accel tcg -cpu Westmere -smp 1 -m 3G \
  -kernel kernel -initrd initrd -append '${KERNEL_ARGUMENTS}' -drive file=disk,format=raw,if=virtio,cache=unsafe \
  -netdev tap,id=lan,ifname=tap0,script=no,downscript=no -device virtio-net-pci,netdev=lan,romfile=`

/** The files of Debian 13 with its kernel, AppArmor and Docker. */
export function guestRoot(): Promise<string> {
  return debianRoot([...FOR_BOOT, ...FOR_DOCKER, ...FOR_DATA], 'trixie')
}

/** A virtual machine with one emulated core on the switch of other hosts. It ends with their network. */
export class Guest {
  readonly #address: string
  readonly #folder: string
  readonly #enterEmulator: readonly string[]
  readonly #enterTerminal: readonly string[]
  #qemu: Running | undefined

  private constructor(address: string, folder: string, emulator: string[], terminal: string[]) {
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
    await host.must(`sh -s ${host.address}`, readFileSync(join(import.meta.dirname, 'prepare.sh'), 'utf8'))
    await run('sh', ['-ec', MAKE_DISK, 'sh', folder, `/proc/${host.pid}/root`], { PATH })
    await host.wipe()
    const emulator = await network.connect('emulator', '10.0.0.101')
    await run('env', [...emulator, 'sh', '-ec', MAKE_CABLE], { PATH })
    return new Guest(host.address, folder, emulator, await network.connect('terminal', '10.0.0.102'))
  }

  /** What the console has shown since the guest was switched on. */
  get console(): string {
    return `${this.#qemu?.out()}${this.#qemu?.err()}`
  }

  /** Switches the guest on, and waits for its services. */
  async boot(): Promise<void> {
    const words = [...this.#enterEmulator, 'env', '-C', this.#folder, 'sh', '-c', QEMU]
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

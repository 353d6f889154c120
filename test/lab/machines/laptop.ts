import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { VERSION } from '../../../agent/version.ts'
import { ROOT, run } from '../../../scripts/package/files.ts'
import { asUser } from '../../packages/built.ts'
import { debianRoot } from '../../real/hosts/debian-root.ts'
import type { Host } from '../../real/hosts/host.ts'
import { type Lab, quoted } from '../lab.ts'

const ADDRESS = '10.0.0.70'
const SET_UP = `useradd -m -s /bin/bash me; printf '10.0.0.%s n%s\\n' 1 1 2 2 3 3 >>/etc/hosts
mkdir /opt/sshd; cp -L /usr/sbin/sshd $(ldd /usr/sbin/sshd | grep -o '/[^ ]*') /opt/sshd`
/** The systems of the hosts have no sshd, so they run the laptop's with its libraries. The input is the public key for `admin`. */
const SERVE_SSH = `cat >/opt/sshd/admin.keys; useradd -r sshd; usermod -p '*' admin
ssh-keygen -q -t ed25519 -N '' -f /opt/sshd/key
printf '%s\\n' 'HostKey /opt/sshd/key' 'AuthorizedKeysFile /opt/sshd/%u.keys' 'StrictModes no' >/opt/sshd/config
cd /etc/systemd/system
printf '%s\\n' '[Socket]' ListenStream=22 Accept=yes '[Install]' WantedBy=sockets.target >lab-ssh.socket
printf '%s\\n' '[Service]' StandardInput=socket StandardError=journal 'ExecStartPre=mkdir -p /run/sshd' \
  "ExecStart=-$(echo /opt/sshd/ld-linux*) --library-path /opt/sshd /opt/sshd/sshd -i -f /opt/sshd/config" >lab-ssh@.service
systemctl daemon-reload; systemctl enable --now lab-ssh.socket`

/** The words that run a program on the laptop as its user, who has no sudo. */
export const AS_LAPTOP_USER = [
  'setpriv',
  '--reuid=me',
  '--regid=me',
  '--init-groups',
  'env',
  '-C',
  '/home/me',
  'HOME=/home/me',
  'USER=me',
]

const laptops = new WeakMap<Lab, Promise<Host>>()

/** Returns a fourth machine without Docker, with the npm package of this checkout. Its user can log in to each host as `admin`. It boots at first use, and ends with the lab. */
export function laptopOf(lab: Lab): Promise<Host> {
  return laptops.getOrInsertComputed(lab, bootLaptop)
}

async function bootLaptop(lab: Lab): Promise<Host> {
  // This is the system of the NAS, which saves making another.
  const model = { layers: [await debianRoot(['openssh-server', 'restic'])] }
  const laptop = await lab.network.boot('laptop', { address: ADDRESS, gateway: '' }, model)
  await laptop.must(SET_UP)
  await installPackage(laptop)
  const key = await laptop.must(
    asLaptopUser(`mkdir -m 700 .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/*.pub`),
  )
  for (const host of lab.hosts) {
    await run('cp', ['-a', `/proc/${laptop.pid}/root/opt/sshd`, `/proc/${host.pid}/root/opt/`])
    await host.must(SERVE_SSH, key)
    await laptop.must(
      asLaptopUser('cat >>.ssh/known_hosts'),
      `${host.name},${host.address} ${await host.must('cat /opt/sshd/key.pub')}\n`,
    )
  }
  await lab.firewalled.must('ufw allow 22/tcp')
  return laptop
}

/** Wraps a shell command so that the laptop's user runs it. */
export function asLaptopUser(command: string): string {
  return `${AS_LAPTOP_USER.join(' ')} sh -ec ${quoted(command)}`
}

/** The lab reaches no registry, so npm runs on this machine, and the laptop receives what it has installed. */
async function installPackage(laptop: Host): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'cst-laptop-'))
  const prefix = join(folder.path, 'prefix')
  await run(process.execPath, [join(ROOT, 'scripts/package/main.ts'), 'npm', '--output', folder.path])
  await asUser(
    folder.path,
    'npm',
    'install',
    '--global',
    '--prefix',
    prefix,
    `./constellation-${VERSION}.tgz`,
  )
  await run('cp', ['-a', `${prefix}/.`, `/proc/${laptop.pid}/root/usr/local`])
}

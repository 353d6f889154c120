import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { readOrEmpty } from '../../../../runtime/read.ts'

const SSHD = '/usr/sbin/sshd'
const MAIN = join(import.meta.dirname, '../../../../agent/main.ts')
export const LACKS_SSHD = !existsSync(SSHD) && 'sshd is not installed'

/**
 * Hosts behind the real ssh and sshd, which a `ProxyCommand` joins without a port. Each name is a host with a socket of its own, and `off` is down.
 * Their login shell prints a line, as some do.
 */
export class SshHosts {
  readonly folder = mkdtempSync(join(tmpdir(), 'cst-ssh-'))
  /** The environment of a command on the laptop. */
  readonly env = { PATH: `${this.folder}:${process.env.PATH}`, HOME: this.folder }

  constructor(t: Test) {
    const { folder } = this
    t.teardown(() => rmSync(folder, { recursive: true }))
    if (process.getuid?.() === 0) mkdirSync('/run/sshd', { recursive: true, mode: 0o755 })
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'key')])
    const files = {
      ssh: `#!/bin/sh\nexec /usr/bin/ssh -F ${folder}/config "$@"`,
      sudo: '#!/bin/sh\nshift; exec "$@"',
      constellation: `#!/bin/sh\nexec ${process.execPath} ${MAIN} "$@"`,
      login: `#!/bin/sh
        echo "$1 $$" >>${folder}/logins; echo Welcome
        export PATH=${folder}:$PATH HOME=${folder} NODE_COMPILE_CACHE=${process.env.NODE_COMPILE_CACHE ?? folder}
        export CONSTELLATION_HTTP_ADDR=unix://${folder}/$1.sock CONSTELLATION_CONFIG=${folder}/$1.yaml
        eval "exec $SSH_ORIGINAL_COMMAND"`,
      sshd_config: `HostKey ${folder}/key\nAuthorizedKeysFile ${folder}/key.pub\nStrictModes no\nUsePAM no`,
      known_hosts: `* ${readOrEmpty(join(folder, 'key.pub'))}`,
      config: `Host off
          ProxyCommand false
        Host *
          ProxyCommand ${SSHD} -i -f ${folder}/sshd_config -o 'ForceCommand ${folder}/login %h'
          IdentityFile ${folder}/key
          IdentitiesOnly yes
          UserKnownHostsFile ${folder}/known_hosts
          KexAlgorithms curve25519-sha256
          BatchMode yes
          RequestTTY force
          RemoteCommand tmux`,
    }
    for (const [name, text] of Object.entries(files))
      writeFileSync(join(folder, name), `${text}\n`, { mode: 0o700 })
  }

  /** Where the relay of a host looks for its agent. */
  socketOf(host: string): string {
    return join(this.folder, `${host}.sock`)
  }

  /** All logins so far, with the process that each has started. */
  get logins(): readonly { readonly host: string; readonly pid: number }[] {
    const lines = readOrEmpty(join(this.folder, 'logins')).matchAll(/(\S+) (\d+)/g)
    return [...lines].map(([, host = '', pid]) => ({ host, pid: Number(pid) }))
  }
}

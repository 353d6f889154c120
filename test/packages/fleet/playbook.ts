import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../../../scripts/package/files.ts'
import { runCommand } from '../../real/command.ts'
import type { Host } from '../../real/hosts/host.ts'
import type { Site } from './site.ts'

const SHIPPED = join(ROOT, 'scripts/ansible')

/** What a run of the playbook has printed. */
export interface Played {
  readonly code: number | null
  readonly out: string
  /** The hosts whose recap has a change, and those whose recap has a failure. */
  readonly changed: readonly string[]
  readonly failed: readonly string[]
}

/** The shipped playbook and inventory, run over ssh from the machine of the operator. */
export class Playbook {
  /** Takes precedence over the variables of the inventory. */
  vars: Record<string, unknown> = {}
  readonly #site: Site
  readonly #key: string
  readonly #moreHosts: string

  constructor(site: Site) {
    this.#site = site
    this.#key = join(site.folder, 'key')
    this.#moreHosts = join(site.folder, 'more-hosts')
    writeFileSync(this.#moreHosts, '[constellation]\n')
  }

  /** Makes the key of the operator. */
  async makeKey(): Promise<void> {
    await runCommand('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', this.#key])
  }

  /** Boots a host that lets the operator in, and adds it to the group. */
  async boot(name: string): Promise<Host> {
    const host = await this.#site.hosts.boot(name)
    await host.must('install -D -m 600 /mnt/key.pub /root/.ssh/authorized_keys')
    appendFileSync(this.#moreHosts, `${name} ansible_host=${host.address}\n`)
    return host
  }

  async run(...flags: readonly string[]): Promise<Played> {
    const { folder, control } = this.#site
    const [program = '', ...words] = control
    const inventories = ['-i', 'inventory.yml', '-i', this.#moreHosts]
    const command = [
      'ansible-playbook',
      ...inventories,
      '-e',
      JSON.stringify(this.vars),
      ...flags,
      'playbook.yml',
    ]
    const { code, out, err } = await runCommand(program, [...words, 'env', '-C', SHIPPED, ...command], {
      env: {
        HOME: folder,
        LC_ALL: 'C.UTF-8',
        ANSIBLE_HOME: join(folder, 'ansible'),
        ANSIBLE_SSH_CONTROL_PATH_DIR: join(folder, 'ssh'),
        ANSIBLE_PRIVATE_KEY_FILE: this.#key,
        ANSIBLE_SSH_COMMON_ARGS: `-o StrictHostKeyChecking=accept-new -o UserKnownHostsFile=${folder}/known_hosts`,
        ANSIBLE_TIMEOUT: '60',
        ANSIBLE_DISPLAY_SKIPPED_HOSTS: 'false',
      },
      timeoutMs: 900_000,
    })
    const recap = [...out.matchAll(/^(\S+) +: ok=\d+ +changed=(\d+) +unreachable=\d+ +failed=(\d+)/gm)]
    const hostsWith = (column: number) =>
      recap.filter((row) => row[column] !== '0').map(([, name]) => name ?? '')
    return { code, out: out + err, changed: hostsWith(2), failed: hostsWith(3) }
  }

  /** As `run`. @throws Error with the end of the output unless it succeeds */
  async must(...flags: readonly string[]): Promise<Played> {
    const played = await this.run(...flags)
    if (played.code !== 0)
      throw new Error(`the playbook ended with ${played.code}:\n${played.out.slice(-6000)}`)
    return played
  }
}

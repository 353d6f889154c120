import type { Finished } from '../../real/command.ts'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { PROJECTS_DIR, quoted } from '../lab.ts'
import type { ProjectSite } from '../projects/site.ts'
import { type LabTarget, type Nas, S3_VARIABLES } from './nas.ts'

export const PEER: LabTarget = { address: 'n3' }
export const LONG_MS = 900_000

/** The backups of one project, as its user reaches them: with the commands of Constellation, and with restic alone. */
export class ProjectBackups {
  readonly site: ProjectSite
  readonly name: string
  readonly nas: Nas

  constructor(site: ProjectSite, name: string, nas: Nas) {
    this.site = site
    this.name = name
    this.nas = nas
  }

  /** Types `constellation WORDS` on n1, and notes a password that it prints. */
  async attempt(words: string, input = ''): Promise<Finished> {
    const finished = await this.site.lab.hosts[0].run(`constellation ${words} 2>&1`, input, LONG_MS)
    this.nas.password = /^\s*Password: +(\S+)/m.exec(finished.out)?.[1] ?? this.nas.password
    return finished
  }

  /** The same. @throws Error with its output if it fails */
  async command(words: string, input = ''): Promise<string> {
    const { code, out } = await this.attempt(words, input)
    if (code !== 0) throw new Error(`constellation ${words} ended with ${code}:\n${out}`)
    return out
  }

  async setSecret({ secret }: LabTarget): Promise<void> {
    if (secret !== undefined) await this.command(`secrets set ${secret}`, this.nas.secrets[secret])
  }

  backUp(flags = ''): Promise<string> {
    return this.command(`projects backup ${this.name} ${flags} --yes`)
  }

  /** Adds a target whose secret is set, and waits for its first backup. The scenes ask for their verifications themselves. */
  add(target: LabTarget, flags = ''): Promise<string> {
    return this.backUp(`--to ${wordsOf(target)} --verify-every never ${flags}`)
  }

  restore(flags = ''): Promise<string> {
    return this.command(`projects restore ${this.name} ${flags} --yes`)
  }

  /** Restores just after the loss of the project's host. It repeats the command for as long as that asks for it. */
  restoreAfterLoss(flags = ''): Promise<string> {
    const attempt = () =>
      this.restore(flags).catch((error) =>
        /ended with 75:\s.*may be back in a moment/.test(error.message) ? null : Promise.reject(error),
      )
    return until(attempt, { within: 600_000, why: 'the cluster gives the host up' })
  }

  /** Restores from a target that the cluster need not know. */
  restoreFrom(target: LabTarget, flags = ''): Promise<string> {
    const from = `--from ${wordsOf(target)} --password-file -`
    return this.command(`projects restore ${this.name} ${from} ${flags} --yes`, this.nas.password)
  }

  /** Runs plain restic on the machine that stores the repository. */
  restic(target: LabTarget, words: string): Promise<string> {
    const { host, program } = this.resticOf(target)
    return host.must(`${program} ${words}`, '', LONG_MS)
  }

  /** Returns the machine that stores the repository, and the words that run restic there as its owner. */
  resticOf({ address, secret }: LabTarget): { host: Host; program: string } {
    const [peer = '', ...rest] = address.split(':')
    const host = secret === undefined ? this.site.lab.host(peer) : this.nas.host
    const place = secret === 's3_keys' ? address : (rest.at(-1) ?? `${PROJECTS_DIR}/.backups`)
    const user = secret === 'sftp_key' ? 'setpriv --reuid store' : ''
    const variables = [`RESTIC_PASSWORD=${quoted(this.nas.password)}`, ...S3_VARIABLES].join(' ')
    return { host, program: `env ${variables} ${user} restic --no-cache -r ${place}/${this.name}` }
  }
}

/** Returns what follows `--to` or `--from`. */
export function wordsOf({ address, secret }: LabTarget): string {
  return secret === undefined ? address : `${address} --secret ${secret}`
}

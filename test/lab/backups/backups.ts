import type { ProjectSite } from '../projects/site.ts'
import type { LabTarget, Nas } from './nas.ts'

export const PEER: LabTarget = { address: 'n3' }
export const LONG_MS = 900_000

/** The backups of one project, as its user reaches them. */
export class ProjectBackups {
  readonly site: ProjectSite
  readonly name: string
  readonly nas: Nas

  constructor(site: ProjectSite, name: string, nas: Nas) {
    this.site = site
    this.name = name
    this.nas = nas
  }

  /** Types `constellation WORDS` on n1, and notes a password that it prints. @throws Error with its output if it fails */
  async command(words: string, input = ''): Promise<string> {
    const out = await this.site.lab.hosts[0].must(`constellation ${words} 2>&1`, input, LONG_MS)
    this.nas.password = /^\s*Password: +(\S+)/m.exec(out)?.[1] ?? this.nas.password
    return out
  }

  async setSecret({ secret }: LabTarget): Promise<void> {
    if (secret !== undefined) await this.command(`secrets set ${secret}`, this.nas.secrets[secret])
  }

  /** Adds a target whose secret is set, and waits for its first backup, which is not verified. */
  add({ address, secret }: LabTarget): Promise<string> {
    const target = secret === undefined ? address : `${address} --secret ${secret}`
    return this.command(`projects backup ${this.name} --to ${target} --verify-every never --yes`)
  }

  restore(flags: string): Promise<string> {
    return this.command(`projects restore ${this.name} ${flags} --yes`)
  }
}

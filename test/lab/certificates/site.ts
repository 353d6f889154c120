import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { api } from '../contenders/constellation.ts'
import { FLOATING_ADDRESS, type Lab } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import { QUICK_START, type Step, stepsOf } from '../quick-start.ts'
import { eventually } from '../scenes.ts'
import { type Ca, OUTSIDE, Outside } from './outside.ts'
import { type Verified, Verifier } from './verifier.ts'

export const CONFIGURATION = '/etc/constellation/constellation.yaml'
export const DIRECTORY_ROOT = '/etc/constellation/directory.pem'
const LIFETIME_SECONDS = 90 * 86_400

/** The steps of a section of docs/reference/certificates.md. */
export function guideSteps(section: string): Step[] {
  return stepsOf({ ...QUICK_START, page: 'reference/certificates.md', section })
}

/** How much to play, and where the progress goes. */
export interface SiteOptions {
  readonly renewals: number
  tell(line: string): void
}

/** The three hosts of the quick start, a name server and a CA outside them, and a visitor who verifies. */
export class SecureSite {
  readonly lab: Lab
  readonly options: SiteOptions
  readonly outside = new Outside()
  readonly verifier: Verifier
  readonly #cas: Ca[] = []
  /** From when on each name must pass every verification, by {@link nowMs}. */
  readonly #validFrom = new Map<string, number>()

  constructor(lab: Lab, options: SiteOptions) {
    this.lab = lab
    this.options = options
    this.verifier = new Verifier(lab.enterVisitor)
  }

  /** The CA that the cluster orders from. */
  get ca(): Ca {
    return this.#cas.at(-1) as Ca
  }

  /** Does what the internet spares real hosts: they get the name server, the directory and its root. */
  async start(): Promise<void> {
    this.lab.visitor.rest(true)
    await this.outside.start(this.lab.network)
    const trust = `echo nameserver ${OUTSIDE} >/etc/resolv.conf; cat >${DIRECTORY_ROOT}
      echo 'certificates: { ca_file: ${DIRECTORY_ROOT} }' >>${CONFIGURATION}; systemctl reload constellation`
    await Promise.all(this.lab.hosts.map((host) => host.must(trust, this.outside.directoryRoot)))
    await this.useCa(LIFETIME_SECONDS)
  }

  /** Starts another CA, which the visitor and the hosts' curl trust, and has the cluster order there. */
  async useCa(lifetimeSeconds: number): Promise<void> {
    const ca = await this.outside.startCa(lifetimeSeconds)
    this.#cas.push(ca)
    this.#follow()
    await Promise.all(
      this.lab.hosts.map((host) => host.must('cat >>/etc/ssl/certs/ca-certificates.crt', ca.root)),
    )
    await this.lab.hosts[0].must(`constellation settings set certificates.directory ${ca.directory}`)
  }

  /** The names that the visitor asks for. */
  get names(): string[] {
    return [...this.#validFrom.keys()]
  }

  /** Has the visitor ask for a name from now on, and waits until all is served. After that no verification of it may fail. */
  async expect(name: string): Promise<void> {
    this.#validFrom.set(name, Number.POSITIVE_INFINITY)
    this.#follow()
    await this.served()
    this.#validFrom.set(name, nowMs())
  }

  /** Waits until new visits of each name succeed at these addresses, and meet the same certificate at all. */
  async served(addresses = this.#addresses(), withinMs = 90_000): Promise<void> {
    const from = nowMs()
    const latest = (name: string) => {
      const visits = this.verifier.since(from).filter((each) => each.name === name)
      return addresses.map((address) => visits.findLast((each) => each.address === address))
    }
    const isServed = (name: string) =>
      latest(name).every((visit, _, [first]) => visit?.result === '200' && visit.serial === first?.serial)
    await until(() => this.names.every(isServed), {
      within: withinMs,
      why: () => ['the visitor is content', this.names.flatMap(latest), this.report()],
    })
    this.demandNoWarning()
  }

  /** The floating address, and those of the other hosts. */
  addressesWithout(host: Host): string[] {
    return this.#addresses().filter((address) => address !== host.address)
  }

  /** Runs `work`, in which Traefiks start. Until its first poll a Traefik has no certificates, so only the floating address must pass. */
  async whileStarting(work: () => Promise<void>): Promise<void> {
    this.demandNoWarning()
    const from = nowMs()
    for (const name of this.names) this.#validFrom.set(name, Number.POSITIVE_INFINITY)
    await work()
    for (const name of this.names) this.#validFrom.set(name, nowMs())
    const refused = this.verifier.since(from).filter(({ isRefused }) => isRefused)
    const floating = refused.filter(({ address }) => address === FLOATING_ADDRESS)
    if (floating.length > 0)
      throw new Error(`${floating.length} verifications have failed at the floating address`)
    this.options.tell(
      `${refused.length} verifications failed at the own addresses of hosts whose Traefik was starting`,
    )
  }

  /** The serial number that the visitor has last met for a name. */
  serialOf(name: string): bigint {
    const serial = this.verifier.since(0).findLast((each) => each.name === name && each.serial)?.serial
    return BigInt(`0x${serial}`)
  }

  /** @throws Error if a verification has failed for a name that had been served */
  demandNoWarning(): void {
    const refused = this.#counted().filter(({ isRefused }) => isRefused)
    if (refused.length === 0) return
    const kinds = Object.groupBy(refused, ({ name, address, result }) => `${name} at ${address}: ${result}`)
    const lines = Object.entries(kinds).map(([kind, all = []]) => `${kind}, ${all.length} times`)
    throw new Error(`verifications have failed: ${lines.join('; ')}`)
  }

  /** A sentence about the visits since this time. */
  summary(from: number): string {
    const visits = this.#counted().filter(({ at }) => at >= from)
    const verified = visits.filter(({ serial }) => serial !== null).length
    const refused = visits.filter(({ isRefused }) => isRefused).length
    const others = visits.filter(({ result, isRefused }) => result !== '200' && !isRefused)
    const floating = others.filter(({ address }) => address === FLOATING_ADDRESS).length
    return `${verified} verifications passed and ${refused} failed; ${floating} visits of the floating address failed otherwise`
  }

  /** Waits until all three vote, and no host has a finding. */
  async well(): Promise<void> {
    await eventually('all is well', async () => {
      const trouble = await this.lab.contender.trouble(this.lab)
      if (trouble !== null) throw new Error(trouble)
      for (const host of this.lab.hosts) {
        const { findings } = await api<{ findings: unknown[] }>(host, 'findings')
        if (findings.length > 0) throw new Error(`${host.name}: ${JSON.stringify(findings)}`)
      }
    })
  }

  /** Waits until a host holds the lease for ordering. */
  orderer(): Promise<Host> {
    const holds = async (host: Host) =>
      (await api<{ name: string; heldBySelf: boolean }[]>(host, 'leases')).some(
        ({ name, heldBySelf }) => name === 'certificates' && heldBySelf,
      )
    const holder = async () => {
      for (const host of this.lab.hosts) if (await holds(host).catch(() => false)) return host
      return null
    }
    return until(holder, { within: 60_000, why: 'a host holds the lease "certificates"' })
  }

  /** What a host and the CA have to say, for the message of a failure. */
  async report(): Promise<string> {
    const host = this.lab.hosts.find(({ isOn, isPlugged }) => isOn && isPlugged)
    const said = await host?.run('constellation certificates list || :; constellation status')
    const log = this.ca.lines.slice(-15).map(({ text }) => text)
    return ['', said?.out, said?.err, ...log].join('\n')
  }

  async close(): Promise<void> {
    this.verifier.stop()
    this.outside.close()
  }

  #counted(): Verified[] {
    return this.verifier.since(0).filter(({ name, at }) => at >= (this.#validFrom.get(name) ?? 0))
  }

  #addresses(): string[] {
    return [FLOATING_ADDRESS, ...this.lab.hosts.map(({ address }) => address)]
  }

  #follow(): void {
    const targets = this.names.flatMap((name, i) =>
      this.#addresses().map((address) => {
        const isBusy = i === 0 && address === FLOATING_ADDRESS
        return { name, address, everyMs: isBusy ? 100 : 500 }
      }),
    )
    this.verifier.follow({ roots: this.#cas.map(({ root }) => root), targets })
  }
}

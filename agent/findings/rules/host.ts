import { formatHostPort, type HostPort } from '../../../discovery/host-port.ts'
import { lasting, listed, sized } from '../../../runtime/words.ts'
import { explained, type Finding, finding, ok, type Summary } from '../finding.ts'

const FREE_BYTES_MIN = 256 * 2 ** 20
export const FREE_BYTES_LOW = 2 ** 30
export const SYNC_MS_MAX = 500
const LATE_MS_MAX = 250
const CLOCK_MS_MAX = 60_000

/** The file system of the data directory. */
export interface DiskFacts {
  readonly path: string
  readonly freeBytes: number
  readonly medium: 'disk' | 'memory' | 'network'
  /** The node is on loopback and in the folder for temporary files, as those of `constellation dev` are. */
  readonly isTrial: boolean
}

/** A disk that is full, or that does not keep what it was given. */
export function diskFindings(
  node: string,
  { path, freeBytes, medium, isTrial }: DiskFacts,
): readonly Finding[] {
  const found: Finding[] = []
  if (freeBytes < (isTrial ? FREE_BYTES_MIN : FREE_BYTES_LOW)) {
    const severity = freeBytes < FREE_BYTES_MIN ? 'fail' : 'warn'
    found.push(
      finding('disk-full', { node, severity, seen: `the disk of ${path} has ${sized(freeBytes)} left` }),
    )
  }
  if (medium !== 'disk' && !isTrial) {
    const texts =
      medium === 'memory'
        ? explained(`${path} is in memory`, 'a reboot loses the identity and the log of this node')
        : explained(`${path} is on a network file system`, 'its locks and synced writes cannot be trusted')
    found.push(finding('unsafe-data-dir', { node, ...texts }))
  }
  return found
}

/** The line of a disk without findings. */
export function diskSummary({ path, freeBytes }: DiskFacts): Summary {
  return ok('disk', `${sized(freeBytes)} free in ${path}`)
}

/** @param syncMs time of a synced write */
export function slowDiskFindings(node: string, syncMs: number): readonly Finding[] {
  return syncMs <= SYNC_MS_MAX
    ? []
    : [finding('slow-disk', { node, seen: `saving to disk takes ${lasting(syncMs)} or more` })]
}

/** @param lateMs the usual delay of the event loop */
export function loadFindings(node: string, lateMs: number): readonly Finding[] {
  return lateMs < LATE_MS_MAX
    ? []
    : [
        finding('overloaded', {
          node,
          seen: `the agent answers ${lasting(lateMs)} late, so others may take it for dead`,
        }),
      ]
}

/** Clocks that are far from the median. Of two, the later one counts as right: a host without a battery wakes in the past. */
export function clockFindings(aheadMs: ReadonlyMap<string, number>): readonly Finding[] {
  const median = [...aheadMs.values()].sort((a, b) => a - b)[Math.floor(aheadMs.size / 2)] ?? 0
  const isRight = (ms: number) => Math.abs(ms - median) <= CLOCK_MS_MAX
  const right = listed([...aheadMs].flatMap(([name, ms]) => (isRight(ms) ? name : [])).sort())
  return [...aheadMs]
    .filter(([, ms]) => !isRight(ms))
    .map(([node, ms]) => {
      const seen = `the clock of ${node} is ${lasting(Math.abs(ms - median))} ${ms < median ? 'behind' : 'ahead of'} ${right}; certificates and logs depend on it`
      return finding('clock-off', { node, seen })
    })
}

/** A port of the agent that another program has. `owner`: null if this user may not see it. */
export interface TakenPort {
  readonly check: 'http' | 'mesh' | 'dns'
  readonly port: number
  readonly owner: { readonly name: string; readonly pid: number } | null
}

/** One finding for each program, because Consul takes two of the ports. */
export function portFindings(node: string, taken: readonly TakenPort[]): readonly Finding[] {
  const byOwner = Map.groupBy(taken, ({ owner }) =>
    owner === null ? 'another program' : `${owner.name} (pid ${owner.pid})`,
  )
  return [...byOwner].map(([owner, ports]) => {
    const check = ports[0]?.check ?? 'http'
    const seen = `${owner} listens on ${listed(ports.map(({ port }) => `port ${port}`))}`
    const remedy = `Set ${listed(ports.map((each) => `\`${each.check}.listen\``))}, or stop that program if nothing needs it.`
    return finding('port-taken', { node, check, subject: check, seen, remedy })
  })
}

/** What questions to the resolvers have shown. */
export interface ResolverFacts {
  readonly domain: string
  readonly listen: HostPort
  /** Recursors that sent a question back. */
  readonly looping: readonly string[]
  /** Set if `file` names the domain, and yet the host does not resolve `name`, which the agent knows. */
  readonly unresolved: { readonly name: string; readonly file: string } | null
}

/** Resolvers that ask the agent too much or not at all. */
export function resolverFindings(
  node: string,
  { domain, listen, looping, unresolved }: ResolverFacts,
): readonly Finding[] {
  const loops = looping.map((subject) => {
    const remedy = `Take it out of \`dns.recursors\`. It should send only this domain to the agent: \`Domains=~${domain}\` for systemd-resolved.`
    return finding('dns-loop', {
      node,
      subject,
      seen: `dns.recursors has ${subject}, which asks this agent again`,
      remedy,
    })
  })
  if (unresolved === null) return loops
  const seen = `the agent knows ${unresolved.name}, but the resolver of this host does not ask it, although ${unresolved.file} names the domain`
  const remedy = `systemd-resolved needs \`DNS=${formatHostPort(listen)}\` and \`Domains=~${domain}\`, dnsmasq \`server=/${domain}/${listen.host}#${listen.port}\`. Restart it, and see that /etc/resolv.conf leads to it.`
  return [...loops, finding('dns-not-forwarded', { node, seen, remedy })]
}

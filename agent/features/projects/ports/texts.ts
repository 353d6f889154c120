import type { Advice, Wording } from '../../../../providers/projects/model/errors.ts'
import { isSplit, labelOf, projectOf } from '../../../../providers/projects/model/groups.ts'
import type { PortCause } from '../../../../providers/projects/model/ports/fates.ts'
import { overlaps, rangeText } from '../../../../providers/projects/model/ports/ranges.ts'
import { FORWARDED_PORTS_MAX, forwardOf } from '../../../../providers/projects/model/ports/requests.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { advice, setTo, setting, textFor } from '../../../../providers/projects/spec/remedy.ts'
import { listed } from '../../../../runtime/words.ts'
import type { HeldAddress } from '../contract/surveys.ts'
import { BARE_SETTING, type RemedyCompletion } from './remedies.ts'
import type { PortStanding } from './standing.ts'

/* The words about ports that the plan, `projects NAME`, `what-if` and the findings share. */

const ON_REQUEST: readonly (PortCause | null)[] = ['existing', 'mail', 'dns', 'public']
const RISKS = {
  mail: 'forwarded clients have a private address, which can make a mail server an open relay',
  dns: 'forwarded clients have a private address, which can make a DNS server an open resolver',
}

/** Says for users whether and how published ports are forwarded. The text is shown after the port numbers and a colon. */
export function fateText(port: PortStanding): string {
  const { cause, addresses, owner, staysBehind } = port
  const forwarded = `forwarded from ${listed(addresses)}, which hides the client's address`
  if (cause === null) return forwarded
  if (cause === 'own-address') {
    const isOfTraefik = [80, 443].some((first) => overlaps(port, { protocol: 'tcp', first, last: first }))
    return isOfTraefik
      ? `at ${owner.placement.address} only on a host without Traefik, which takes 80 and 443 on all addresses`
      : `at ${owner.placement.address}, the project's own address`
  }
  if (addresses.length > 0) return `${forwarded}; ${reasonOf(port, cause)}`
  if (cause === 'no-address' && staysBehind)
    return `stays behind in a move without a floating address${mayHaveAddress(owner) ? ` or ${textFor(owner, addressFlag(owner))}` : ''}`
  return `${staysBehind || port.isHostEntrance ? 'stays behind in a move' : 'not forwarded'}, since ${reasonOf(port, cause)}`
}

/** Returns advice for ports that clash or do not follow a moved project, and the warning about open mail relays and DNS resolvers. */
export function adviceOf(
  port: PortStanding,
  all: readonly PortStanding[],
  floating: readonly HeldAddress[],
  completion: RemedyCompletion = BARE_SETTING,
): Wording[] {
  const { owner, cause, risk, staysBehind, addresses } = port
  const first = firstOf(port)
  const mayRequest = staysBehind && ON_REQUEST.includes(cause) && first === undefined
  const source =
    floating.length === 0 ? 'a floating address, once the cluster has one' : 'the floating address'
  const lines = [
    staysBehind &&
      cause !== 'no-address' &&
      first === undefined &&
      mayHaveAddress(owner) &&
      ownAddressAdvice(owner, completion),
    port.isHostEntrance &&
      advice`if a proxy on the host sends a site to it, ${setting('domains')} gives the site a route that follows the project`,
    staysBehind && cause === 'cluster' && 'to have it forwarded, publish another port',
    addresses.length > 0 &&
      overlaps(port, { protocol: 'tcp', first: 22, last: 22 }) &&
      'a host whose sshd listens on port 22 keeps that port; publish another one, such as 2222',
    mayRequest &&
      advice`${completion.deploying(owner, setTo('forward', requestFor(port, all)))} forwards it from ${source}${risk === null ? '' : `, but ${RISKS[risk]}`}`,
    !mayRequest && addresses.length > 0 && risk !== null && RISKS[risk],
    first !== undefined &&
      (staysBehind || cause === 'taken') &&
      (port.isRouted
        ? advice`${setTo('unpublish', true)} closes the port of a domain`
        : advice`publish another port, or take this one from the project "${first}" with its ${setting('forward')}`),
  ]
  return lines.filter((line) => line !== false)
}

/** Returns the advice to give a project its own IP address, which unlike port forwarding preserves the clients' source addresses. */
export function ownAddressAdvice(record: Project, completion: RemedyCompletion = BARE_SETTING): string {
  const address = completion.spareAddress(record)
  const deploy = completion.deploying(record, addressFlag(record, address))
  const condition = address === undefined ? '' : `; ${guessText(address)}`
  return textFor(record, advice`${deploy} gives the project an address that follows it${condition}`)
}

/** Warns that a proposed address may belong to another device. */
export function guessText(address: string): string {
  return `${address} is a guess, so check that it is outside your DHCP range`
}

/** Returns the setting that gives a project or group this address, or else a placeholder for one. */
export function addressFlag(record: Project, address?: string): Advice {
  const service = isSplit(record) ? labelOf(record) : undefined
  return address === undefined ? setting('address', 'IP', service) : setTo('address', address, service)
}

/** Says why the ports of a service with `network_mode: host` are not forwarded. */
export function hostNetworkText(service: string): string {
  return `"${service}" uses the network of its host`
}

/** Tells whether a project may get its own IP with `--address`. It must have only one replica, since an IP is on only one host. */
export function mayHaveAddress({ placement }: Project): boolean {
  return placement.copies.max === 1
}

/** Returns the name of the other project that published the same ports first, and so gets them at the floating addresses. */
export function firstOf({ rivals, takenBy }: PortStanding): string | undefined {
  const record = rivals.find(({ name }) => name === takenBy)
  return record && projectOf(record)
}

/** Returns the `--forward` value that adds a port, with others of the same risk, to those forwarded now. So advice for ssh opens no mail port. */
function requestFor({ owner, risk }: PortStanding, all: readonly PortStanding[]): readonly string[] {
  const alike = all.filter(
    (each) =>
      projectOf(each.owner) === projectOf(owner) &&
      each.staysBehind &&
      each.risk === risk &&
      ON_REQUEST.includes(each.cause),
  )
  return [...new Set([...(forwardOf(owner) ?? []), ...alike.map(rangeText)])]
}

function reasonOf(port: PortStanding, cause: Exclude<PortCause, 'own-address'>): string {
  const first = firstOf(port)
  return {
    unread: 'an earlier release has deployed this version, and it has not been examined yet',
    bound: `it is published only on ${port.boundTo}`,
    'host-network': hostNetworkText(port.service),
    cluster: 'Traefik or the agent uses this port',
    declined: textFor(port.owner, advice`${setting('forward')} leaves it out`),
    'too-many': `a project forwards at most ${FORWARDED_PORTS_MAX} ports`,
    existing: 'projects from before 0.8.0 forward only on request',
    mail: 'mail ports are forwarded only on request',
    dns: 'DNS ports are forwarded only on request',
    'no-address': 'the cluster has no floating address',
    public: 'a public floating address forwards only on request',
    taken:
      first === undefined ? 'another group of the project has it' : `the project "${first}" had it first`,
    stopped: 'the project does not run',
  }[cause]
}

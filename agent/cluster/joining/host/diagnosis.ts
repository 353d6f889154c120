import { formatHostPort, type HostPort } from '../../../../discovery/host-port.ts'
import { isLoopback } from '../../../config/host-port.ts'
import type { Reply } from '../messages.ts'
import { bridgeOf, type OwnAddress } from './address.ts'

/** Says why a member could not dial this host back, and what to do. Null if it could. */
export function diagnose(
  { member, seenAs, dialBack }: Pick<Reply, 'member' | 'seenAs' | 'dialBack'>,
  advertise: HostPort,
  own: readonly OwnAddress[],
): string | null {
  const outcome = dialBack?.outcome
  if (outcome === 'ok') return null
  const { host, port } = advertise
  const address = formatHostPort(advertise)
  const deviceOf = (address: string): string | undefined => own.find(({ ip }) => ip === address)?.device
  if (outcome === 'large_lost') {
    const device = deviceOf(host) ?? 'DEVICE'
    return `small messages pass between ${member} and this host, but large ones vanish: the MTU is too large for the way. Lower it on both hosts, for example with "ip link set ${device} mtu 1280"`
  }
  // A listener for both families sees IPv4 addresses in this form.
  const source = seenAs.replace(/^::ffff:(?=\d+\.)/, '')
  const isTranslated = deviceOf(source) === undefined && !isLoopback(source)
  const failed = `${member} cannot reach this host at ${address}`
  const better = isTranslated
    ? 'Give --advertise an address that the others reach'
    : `Try --advertise ${source}`
  const bridge = bridgeOf(host, own)
  if (bridge !== null)
    return `${failed}: that address belongs to the bridge ${bridge}, which only this host reaches. ${better}`
  if (isTranslated) {
    return `${member} sees this host as ${source}, and cannot reach it at ${address}: it is behind NAT. Put the hosts in one VPN (WireGuard, Tailscale) and give --advertise its address, or forward TCP ${port} and give --advertise ${source}. A container needs --network host`
  }
  if (outcome !== 'refused' && outcome !== 'no_answer' && outcome !== 'unreachable') {
    return `${failed}: something else answers there. ${host === source ? `Look for a rule that redirects TCP ${port}` : better}`
  }
  const open = `let TCP ${port} in, for example with "ufw allow ${port}/tcp"`
  if (host !== source) return `${failed}, and sees it as ${source}. ${better}, or ${open}`
  return `${failed}: the port is closed. A firewall ${outcome === 'no_answer' ? 'drops' : 'rejects'} the connection; ${open}`
}

import type { HostAddress } from '../../../../agent/cluster/own-address/interfaces.ts'

export const MAC = '02:00:00:00:00:02'

/** An address from a text such as `10.0.0.2/24 eth0`. Tunnels have no MAC address. */
export function at(text: string, mac: string = MAC): HostAddress {
  const [ip = '', prefix = '24', device = 'eth0'] = text.split(/[/ ]/)
  return { ip, prefix: Number(prefix), device, mac: /^(wg|tailscale)/.test(device) ? null : mac }
}

import { type Ask, covers, type Firewall, type FirewallCommand } from './firewall.ts'

/** The services of firewalld that stand for a port of ours. */
const SERVICES: Readonly<Record<number, string>> = { 80: 'http', 443: 'https' }

/** Null unless firewalld runs. `devices`: the interfaces at which other machines arrive; their zones count. */
export async function readFirewalld(ask: Ask, devices: readonly string[]): Promise<Firewall | null> {
  const usual = await ask('firewall-cmd', '--get-default-zone')
  if (usual === null) return null
  const zones = new Map<string, string>()
  for (const device of devices) {
    const zone = (await ask('firewall-cmd', `--get-zone-of-interface=${device}`)) ?? usual
    if (!zones.has(zone)) zones.set(zone, (await ask('firewall-cmd', `--zone=${zone}`, '--list-all')) ?? '')
  }
  return {
    name: 'firewalld',
    toOpen: (port) =>
      [...zones].flatMap(([zone, rules]) => (hasRule(rules, port) ? [] : opening(zone, port))),
  }
}

/** `rules`: what `--list-all` prints. */
function hasRule(rules: string, port: number): boolean {
  const words = (field: string): string[] =>
    new RegExp(`^ *${field}:(.*)`, 'm').exec(rules)?.[1]?.trim().split(' ') ?? []
  return (
    words('target').includes('ACCEPT') ||
    words('services').some((name) => name === SERVICES[port]) ||
    words('ports').some((each) => each.endsWith('/tcp') && covers(each.slice(0, -'/tcp'.length), port)) ||
    new RegExp(`(port="${port}" protocol="tcp"|service name="${SERVICES[port]}").* accept`).test(rules)
  )
}

/** `--reload` would also end what the operator has allowed for now only. The lasting rule comes first, so that a repetition mends a failure. */
function opening(zone: string, port: number): readonly FirewallCommand[] {
  const rule = [`--zone=${zone}`, `--add-port=${port}/tcp`]
  return [
    ['firewall-cmd', '--permanent', ...rule],
    ['firewall-cmd', ...rule],
  ]
}

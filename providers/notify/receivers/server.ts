import type { HostPort } from '../../../discovery/host-port.ts'

const PORTS: Readonly<Record<string, number>> = {
  'http:': 80,
  'https:': 443,
  'smtp:': 587,
  'smtps:': 465,
  'smtp+plain:': 25,
  'nats:': 4222,
  'tls:': 4222,
  'mqtt:': 1883,
  'mqtts:': 8883,
}

/** Where the URL of a receiver leads. */
export function serverAt({ protocol, hostname, port }: URL): HostPort {
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || PORTS[protocol]) }
}

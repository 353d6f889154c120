import { randomInt } from 'node:crypto'
import { connect } from 'node:net'
import packet from 'dns-packet'
import { overUdp } from '../../../../discovery/dns/transport.ts'
import type { ProjectPort } from '../../../contract/views.ts'
import type { Target } from './targets.ts'

const PROBED_MAX = 100
const ANSWER_MS = 5000
/** How long a server gets to speak first. */
const GREETING_MS = 300
/** Servers ban an address after many connections without a login, and all forwarded clients share one address. */
const INTERVAL_MS_MIN = 2000
const PROBES_WHILE_OUT = 30

/** Returns the time between two probes of one port, in milliseconds, for a drill of so many seconds. */
export function portIntervalMsOf(seconds: number): number {
  return Math.max(INTERVAL_MS_MIN, (seconds * 1000) / PROBES_WHILE_OUT)
}

/** Lists the ports of projects for a drill. */
export function portTargetsOf(ports: readonly ProjectPort[]): readonly Target[] {
  let probed = 0
  const whyNotProbed = ({ protocol, isDns }: ProjectPort): string | null => {
    if (protocol === 'udp' && !isDns)
      return 'a UDP port answers only in its own protocol, and a drill speaks only DNS'
    return ++probed > PROBED_MAX ? `a drill probes at most ${PROBED_MAX} ports` : null
  }
  return ports.map((port) => ({
    name: port.name,
    whyNotProbed: port.whyUnreachable ?? whyNotProbed(port),
    services: [],
    projects: [port.project],
    port,
  }))
}

/** Tries a port as a client would. Returns why the server has not answered; null if it has. */
export function probePort(port: ProjectPort): Promise<string | null> {
  return port.protocol === 'tcp' ? probeTcp(port) : probeDns(port)
}

/**
 * A forwarding host accepts a connection before it knows whether the project does. So the server must send something, or keep the
 * connection open until the client has closed it and then close its own side.
 */
function probeTcp({ host, port }: ProjectPort): Promise<string | null> {
  const socket = connect({ host, port, allowHalfOpen: true, signal: AbortSignal.timeout(ANSWER_MS) })
  return new Promise<string | null>((resolve) => {
    socket.on('connect', () => socket.setTimeout(GREETING_MS, () => socket.end()))
    socket.on('data', () => resolve(null))
    socket.on('end', () => resolve(socket.writableEnded ? null : 'closed without an answer'))
    socket.on('error', (error) => resolve(faultOf(error)))
  }).finally(() => socket.destroy())
}

/** Any answer counts, also a refusal. */
async function probeDns(server: ProjectPort): Promise<string | null> {
  const request = packet.encode({
    type: 'query',
    id: randomInt(65_536),
    questions: [{ type: 'A', name: 'localhost' }],
  })
  return overUdp(server, request, { signal: AbortSignal.timeout(ANSWER_MS), isResponse: () => true }).then(
    () => null,
    faultOf,
  )
}

function faultOf({ name, code, message }: NodeJS.ErrnoException): string {
  return name === 'AbortError' || name === 'TimeoutError'
    ? `no answer within ${ANSWER_MS / 1000} s`
    : (code ?? message)
}

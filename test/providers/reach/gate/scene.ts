import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { Gate } from '../../../../providers/reach/gate/gate.ts'
import { GATE_LIMITS, type GateLimits } from '../../../../providers/reach/gate/limits.ts'
import { ReachMetrics } from '../../../../providers/reach/metrics.ts'
import { CarriedTraffic } from '../../../../providers/reach/traffic.ts'
import { TrafficUsage } from '../../../../providers/reach/usage.ts'
import { GATE_LABEL } from '../../../../providers/reach/wishes.ts'
import { metric } from '../../../discovery/mesh/cluster.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { serve } from '../hosts.ts'

export const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n'
export const POST = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhi'
export const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok'

/** The fields of a routed instance of the project "shop" that publishes this port. */
export const gated = (port: number) => ({
  port,
  tags: [],
  labels: { 'traefik.enable': 'true', [GATE_LABEL]: 'shop' },
  endpoints: [{ name: 'web', protocol: 'tcp' as const, containerPort: port, address: '127.0.0.1', port }],
})

/** A confirmer whose calls the test answers. */
export class ManualConfirmer {
  readonly calls: (PromiseWithResolvers<void> & { project: string; signal: AbortSignal })[] = []
  onCall = (): void => {}

  confirm(project: string, signal: AbortSignal): Promise<void> {
    const call = { ...Promise.withResolvers<void>(), project, signal }
    this.calls.push(call)
    this.onCall()
    return call.promise
  }
}

/** Gives bytes on loopback the turns of the event loop that they need to pass the gate. */
export async function turns(): Promise<void> {
  for (let turn = 0; turn < 8; turn++) await setImmediate()
}

/** One end of a connection, with all that it has received. */
export function watched(socket: Socket) {
  const seen = {
    socket,
    text: '',
    end: '',
    send(text: string) {
      socket.write(text, 'latin1')
      return turns()
    },
  }
  socket.setNoDelay()
  socket.on('data', (chunk) => {
    seen.text += chunk.toString('latin1')
  })
  socket.on('end', () => (seen.end ||= 'fin')).on('error', () => (seen.end ||= 'reset'))
  return seen
}

/** A gate between real sockets, with a clock and a confirmer that the test drives. */
export async function scene(t: Test, limits: Partial<GateLimits> = {}) {
  const [clock, usage, registry] = [new FakeTimers(), new TrafficUsage(), new Registry()]
  const metrics = new ReachMetrics(usage, registry)
  const confirmer = new ManualConfirmer()
  const host = { isAccessOff: true, gone: '' }
  const gate = new Gate(
    {
      isAccessOff: () => host.isAccessOff,
      isHere: (project) => project !== host.gone,
      clock,
      metrics,
      confirmer: () => confirmer,
    },
    { ...GATE_LIMITS, ...limits },
  )
  const traffic = new CarriedTraffic({ clock, usage, metrics, options: () => ({ connectionsMax: 100 }) })
  const { server, port } = await serve(t, (socket) => socket.setNoDelay())
  const pair = async (): Promise<Socket[]> => {
    const near = connect({ host: '127.0.0.1', port, allowHalfOpen: true, noDelay: true }).on(
      'error',
      () => {},
    )
    t.teardown(() => near.destroy())
    const [[far]] = await Promise.all([once(server, 'connection'), once(near, 'connect')])
    return [near, far]
  }
  return {
    clock,
    confirmer,
    calls: confirmer.calls,
    metric: (name: string, labels = {}) => metric(registry, `constellation_reach_gate_${name}`, labels),
    registry,
    host,
    async open(project = 'shop') {
      const [[client, front], [back, app]] = [await pair(), await pair()]
      traffic.upstream(gate.wrap(back, project)).join(front)
      return { client: watched(client), app: watched(app), front, back }
    },
    /** Answers the calls so far. */
    confirm() {
      for (const call of confirmer.calls) call.resolve()
      return turns()
    },
  }
}

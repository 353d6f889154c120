import { createSocket, type Socket } from 'node:dgram'
import { on, once } from 'node:events'
import type { Test } from 'tap'
import { ownAddress } from '../../../../providers/reach/forwarding/port-server.ts'
import type { Timers } from '../../../../runtime/clock.ts'
import { Listeners } from '../../../../runtime/listeners.ts'
import { hosts } from '../hosts.ts'

/** Where the programs of these tests listen, since an owner never connects to loopback. */
export const OWN = ownAddress('127.0.0.1')
export const NEEDS_ADDRESS = { skip: OWN?.includes('.') ? false : 'needs an IPv4 address besides loopback' }

/** A UDP socket that closes with the test. */
export async function bound(t: Test, address = '127.0.0.1'): Promise<Socket> {
  const socket = createSocket('udp4')
  await once(socket.bind(0, address), 'listening')
  t.teardown(() => socket[Symbol.asyncDispose]())
  return socket
}

/** Three hosts, of which `a` receives the clients. At first, `b` runs the project. */
export async function scene(t: Test, clocks: Record<string, Timers> = {}) {
  const listeners = new Listeners()
  const state = {
    /** The first is ready. */
    assigned: ['b'],
    suspect: '',
    isForwarded: true,
    containers: { b: 'first' } as Record<string, string>,
  }
  const { all, announce } = await hosts(t, ['a', 'b', 'c'], clocks, (own) => ({
    hostsOf: () =>
      state.assigned.map((name, at) => ({
        id: all.find((host) => host.name === name).mesh.id,
        isSuspect: name === state.suspect,
        isReady: at === 0,
      })),
    isForwarded: ({ project }) => state.isForwarded && project === 'app',
    containerOf: () => state.containers[own] ?? null,
    onChange: (listener) => listeners.add(listener),
  }))
  const [a, b, c] = all
  const change = (next: Partial<typeof state>) => {
    Object.assign(state, next)
    listeners.notify()
  }

  /** Forwards a port to a UDP echo. */
  const udp = async () => {
    const [program, front] = [await bound(t, OWN), await bound(t, '127.0.0.2')]
    program.on('message', (datagram, { port, address }) => program.send(datagram, port, address))
    a.reach.forwarding().serve(front, { project: 'app', port: program.address().port })
    /** A connected socket takes answers only from the address that it has asked. */
    const client = async () => {
      const socket = await bound(t)
      socket.connect(front.address().port, '127.0.0.2')
      await once(socket, 'connect')
      const answers = on(socket, 'message')
      const ask = async (datagram: string | Buffer): Promise<Buffer> => {
        socket.send(datagram)
        return (await answers.next()).value[0]
      }
      return { socket, ask }
    }
    return { program, front, client }
  }
  return { a, b, c, change, udp, announce }
}

import { once } from 'node:events'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { until } from '../../until.ts'
import type { Host } from './host.ts'
import type { Scene } from './scene.ts'

/** What a line does to the packets of each direction. */
export interface Quality {
  readonly delayMs: number
  /** 0 to 1. */
  readonly loss: number
  /** Default: as fast as the machine. */
  readonly bytesPerSecond?: number
}

/**
 * Leads the packets between `front` and `home` over a line of this quality, with the MTU of Ethernet and the usual TCP of Linux.
 * What the test asks the API of `home` goes past it.
 */
export async function layLine({ front, home }: Scene, quality: Quality): Promise<void> {
  const { delayMs, loss, bytesPerSecond = 1e9 } = quality
  const args = [delayMs, loss, bytesPerSecond].map(String)
  const line = front.spawn(['python3', join(import.meta.dirname, 'line.py'), ...args])
  await once(line.stdout as Readable, 'data')
  front.run(`ip link set far netns ${namespaceOf(home)}`)
  for (const [host, device, peer, side] of [
    [front, 'near', home, 'dport'],
    [home, 'far', front, 'sport'],
  ] as const) {
    host.run(`ip link set ${device} txqueuelen 5000 up
      ip route add ${peer.site.host} dev ${device} src ${host.site.host} congctl cubic table 100
      ip rule add lookup 100
      ip rule add ipproto tcp ${side} ${home.site.ports.http} lookup main`)
  }
}

/** The pid of the process that keeps the namespace. */
function namespaceOf({ site }: Host): string {
  return /\d+/.exec(site.launcher.join(' '))?.[0] ?? ''
}

/** Sends 1,000 datagrams, and answers the shortest time that one took and the share that was lost. */
export async function measureLine(from: Host, to: Host): Promise<Quality> {
  const count = 1000
  await using sender = await from.udp()
  await using receiver = await to.udp()
  const times: number[] = []
  let lastMark = ''
  receiver.on('message', (sentAt) => {
    if (sentAt.includes('after')) lastMark = String(sentAt)
    else times.push(performance.now() - Number(sentAt))
  })
  const send = (text: string) => sender.send(text, receiver.address().port, to.site.host)
  for (let i = 1; i <= count; i++) {
    send(String(performance.now()))
    // More datagrams under way could overflow the buffer of the receiver, and count as loss. The line keeps the order.
    if (i % 100 === 0) await until(() => lastMark === `after ${i}` || void send(`after ${i}`))
  }
  return { delayMs: Math.min(...times), loss: 1 - times.length / count }
}

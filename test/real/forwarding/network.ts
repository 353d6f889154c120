/* This namespace is a host with two floating addresses, a neighbour in its LAN, a visitor from the internet, and a container. */

import assert from 'node:assert'
import { execSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import t from 'tap'
import { isInOwnNamespace } from '../docker/own-namespace.ts'

assert(isInOwnNamespace(), 'this test changes the firewall: start it through forwarding.test.ts')

export const OWN = '10.1.0.1'
export const FLOATING = '10.1.0.50'
export const SECOND = '10.1.0.51'

/** Calls a function of peer.ts. */
export type Peer = (name: 'ask' | 'listen' | 'probe', ...args: unknown[]) => Promise<unknown>

/** Runs a script, and returns its output. */
export function sh(script: string): string {
  return execSync(`set -e; ${script}`, { encoding: 'utf8', stdio: 'pipe' })
}

/** Starts a peer at `NETWORK.2`, behind a new bridge with the address `NETWORK.1`. */
async function peerAt(bridge: string, network: string): Promise<Peer> {
  const child = spawn('unshare', ['--net', process.execPath, join(import.meta.dirname, 'peer.ts')], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  t.teardown(() => void child.kill())
  await once(child, 'message')
  const there = `nsenter -n -t ${child.pid} ip`
  sh(`ip link add ${bridge} up type bridge; ip address add ${network}.1/24 dev ${bridge}
    ip link add v${bridge} up master ${bridge} type veth peer eth0 netns ${child.pid}
    ${there} address add ${network}.2/24 dev eth0; ${there} link set eth0 up; ${there} route add default via ${network}.1`)
  return async (...call) => {
    child.send(call)
    return (await once(child, 'message'))[0][0]
  }
}

export const [neighbour, visitor, container] = await Promise.all([
  peerAt('lan', '10.1.0'),
  peerAt('wan', '203.0.113'),
  peerAt('docker0', '172.17.0'),
])
sh(`ip address add ${FLOATING}/32 dev lan; ip address add ${SECOND}/32 dev lan
  echo 1 > /proc/sys/net/ipv4/ip_forward; echo 0 > /proc/sys/net/ipv4/icmp_ratelimit
  iptables-nft -t nat -A POSTROUTING -s 172.17.0.0/24 ! -o docker0 -j MASQUERADE`)

import t from 'tap'
import { pingPortOf } from '../../../../agent/features/traefik/applied-route.ts'
import {
  bridgeFindings,
  dockerProviderFindings,
} from '../../../../agent/features/traefik/findings/own-findings.ts'
import { isInBridge, isOnHost } from '../../../../agent/features/traefik/poller.ts'
import { readContainer } from '../../../../providers/docker/engine/container.ts'

t.test('a container in a bridge is on this host, a neighbour in the network is not', async (t) => {
  const entry = (cidr: string) => [
    { address: cidr.split('/')[0], cidr, family: cidr.includes(':') ? 'IPv6' : 'IPv4' },
  ]
  const interfaces = {
    eth0: entry('10.0.0.1/24'),
    'br-lan': entry('192.168.1.1/24'),
    docker0: [...entry('172.17.0.1/16'), ...entry('fd00::1/64')],
    'br-0123456789ab': entry('172.18.0.1/16'),
  } as never
  const addresses = ['10.0.0.1', '172.17.0.2', '172.18.3.4', 'fd00::2', '10.0.0.2', '192.168.1.2', 'unknown']
  t.same(
    addresses.filter((address) => isOnHost(address, interfaces)),
    addresses.slice(0, 4),
  )
  t.same(
    [...addresses, '172.17.0.1'].filter((address) => isInBridge(address, interfaces)),
    addresses.slice(1, 4),
    'who polls from the address of the bridge itself is in the network of the host',
  )
})

t.test('a Traefik in a bridge is a finding only while it needs a tunnel on loopback', async (t) => {
  const at = (name: string, address: string) => ({
    name,
    tunnels: [{ containerPort: 80, address, port: 8513, why: 'unpublished' }],
  })
  t.same(bridgeFindings('n1', [{ name: 'direct' }, at('web', '198.18.0.7')]), [])
  t.match(bridgeFindings('n1', [at('web', '127.64.0.7'), at('web', '127.64.0.8'), at('api', '127.64.0.9')]), [
    { code: 'traefik-in-bridge', node: 'n1', seen: /tunnels to "web" and 1 more$/ },
  ])
})

const SOCKET = [{ Source: '/var/run/docker.sock', Destination: '/var/run/docker.sock' }]
const ENDPOINT = '--providers.http.endpoint=http://127.0.0.1:8500/api/v1/traefik?token=secret'

function traefikOf(Image: string, { Env, ...root }: Record<string, unknown> = {}) {
  return readContainer({ Id: 'c', Config: { Image, Env }, ...root }).traefik
}

t.test('what the container of a Traefik shows', async (t) => {
  t.equal(traefikOf('traefik/whoami', { Mounts: SOCKET }), undefined)
  t.same(traefikOf('sha256:1', { Name: '/constellation-traefik' }), {
    dockerProvider: null,
    pollsOwnHost: true,
    release: null,
  })
  t.same(traefikOf('traefik:v3.7', { Args: [ENDPOINT, '--providers.docker'] }), {
    dockerProvider: 'setting',
    pollsOwnHost: true,
    release: null,
  })
  for (const [more, dockerProvider] of [
    [{ Args: ['--providers.docker.exposedByDefault=false'] }, 'setting'],
    [{ Env: ['TRAEFIK_PROVIDERS_DOCKER=true'] }, 'setting'],
    [{ Mounts: SOCKET }, 'socket'],
    [{ Args: ['--providers.docker=false'], Mounts: SOCKET }, null],
    [{ Args: [ENDPOINT.replace('127.0.0.1', '10.0.0.2')], Mounts: SOCKET }, null],
  ] as const)
    t.same(
      traefikOf('docker.io/library/traefik', more),
      { dockerProvider, pollsOwnHost: false, release: null },
      JSON.stringify(more),
    )
})

t.test('its Docker provider is a finding where it takes the place of ours', async (t) => {
  const found = (state: string, isRouted: boolean) => {
    const proxy = { name: 'proxy', state, instance: null, traefik: traefikOf('traefik', { Mounts: SOCKET }) }
    return dockerProviderFindings('n1', [proxy, { instance: 'web' }] as never, () => isRouted)
  }
  t.match(found('running', true), [
    { severity: 'warn', seen: /"proxy" on n1 mounts the Docker socket.*only that copy/ },
  ])
  t.same([found('exited', true), found('running', false)], [[], []])
})

t.test('only a poller on loopback can name the port of its ping', async (t) => {
  const portOf = (port?: string, remoteAddress = '127.0.0.1', more = {}) =>
    pingPortOf({
      headers: { 'x-constellation-ping-port': port, ...more },
      raw: { socket: { remoteAddress } },
    } as never)
  t.equal(portOf('8580'), 8580)
  for (const bad of [undefined, '', '0', '65536', '80/x']) t.equal(portOf(bad), null, bad)
  t.equal(portOf('8580', '192.0.2.7'), null)
  t.equal(portOf('8580', '127.0.0.1', { via: 'proxy' }), null)
})

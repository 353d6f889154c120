import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { tempDir } from '../../discovery/temp-dir.ts'
import { loadConfig } from '../tables.ts'

t.test('the settings of facts are read, and their mistakes are named', async (t) => {
  const file = join(tempDir(t), 'agent.yaml')
  const load = (yaml: string) => {
    writeFileSync(file, yaml)
    return loadConfig({ file, flags: {}, env: {}, hostname: 'n1' }).facts
  }
  t.has(
    load(
      'node: { public_ipv4: off, public_ipv6: "FD00:0::1" }\nproviders: { tailscale: {}, warp: { proxy: "socks5h://[::1]:1080" } }',
    ),
    {
      publicIpv4: 'off',
      publicIpv6: 'fd00::1',
      tailscale: { intervalMs: 10_000 },
      warp: { proxy: { host: '::1', port: 1080 } },
    },
  )
  for (const [yaml, message] of [
    ['node: { public_ipv4: "::1" }', /is no IPv4 address/],
    ['node: { public_ipv4: 0.0.0.0 }', /not the address of a host/],
    ['node: { public_ipv6: false }', /write off/],
    ['node: { public_ipv6: "fe80::1%eth0" }', /is no IPv6 address/],
    ['node: { echo_services: [ "http://a/" ] }', /:1: node.echo_services: two services have to agree/],
    ['node: { echo_services: [ "http://a/1", "http://a/2", "http://b" ] }', /each on another server/],
    ['node: { echo_services: [ a, "http://b" ] }', /^.*is no URL.*$/],
    ['node: { networks: { lan: 10.0.0.0 }, network_checks: { lan: "a:1" } }', /^.*lacks the length.*$/],
    ['node: { networks: { lan: 10.0.0.0/33 } }', /no interface and no range/],
    ['node: { networks: { LAN: eth0 } }', /capital letters/],
    ['node: { network_checks: { vpn: "a:1" } }', /"vpn" is not in node.networks/],
    ['providers: { warp: { proxy: "a:1" } }', /does not start with socks5/],
    ['providers: { warp: { proxy: "socks5://me:secret@a:1" } }', /"socks5:\/\/\*\*\*@a:1" has a login/],
  ] as const) {
    t.throws(() => load(yaml), { exitCode: 78, message }, yaml)
  }
})

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Config } from '../../../../agent/config/types.ts'
import { zonesOf } from '../../../../agent/features/public-dns/zones.ts'
import { loadConfig, withOptions } from '../../tables.ts'

const zonesIn = (config: Config) => zonesOf(withOptions(config).publicDns, config.addresses.floating)

function load(folder: string, text: string) {
  const file = join(folder, 'c.yaml')
  writeFileSync(file, text)
  return loadConfig({ file, flags: {}, env: {}, hostname: 'n1' })
}

t.test('each zone of each service gets a writer; a secret need not exist yet', async (t) => {
  const folder = t.testdir()
  const config = load(
    folder,
    `providers:
  cloudflare: { zone: A.test., token_file: token, base_url: "http://127.0.0.1:1/v4/", dry_run: false }
  rfc2136: { zone: [ a.test, b.test, b.test ], server: 127.0.0.1, key_file: key }
  dns_webhook: { zone: c.test, dry_run: true }`,
  )
  t.strictSame(
    zonesIn(config).map(({ name, dryRun, secretFile }) => [name, dryRun, secretFile]),
    [
      ['cloudflare/a.test', false, join(folder, 'token')],
      ['rfc2136/a.test', 'until_confirmed', join(folder, 'key')],
      ['b.test', 'until_confirmed', join(folder, 'key')],
      ['c.test', true, null],
    ],
  )
  t.hasStrict(withOptions(config).publicDns, {
    cloudflare: { baseUrl: 'http://127.0.0.1:1/v4' },
    rfc2136: { server: { port: 53 } },
  })
  t.equal(withOptions(load(folder, 'providers: { cloudflare: {} }')).publicDns, null)
})

t.test('a floating address gets into a zone if it is public, or if the provider names it', async (t) => {
  const folder = t.testdir()
  const providers =
    'providers: { cloudflare: { zone: a.test }, dns_webhook: { zone: a.test, lb_addresses: 10.0.0.250 } }'
  const apexWith = (address: string) =>
    zonesIn(load(folder, `lb: { address: ${address} }\n${providers}`)).map(({ policy }) => policy.lbAddresses)
  t.strictSame(apexWith('10.0.0.250'), [[], ['10.0.0.250']])
  t.strictSame(apexWith('203.0.113.7'), [['203.0.113.7'], ['10.0.0.250']])
})

t.test('a token without a zone is only a warning, because the cluster may set the zone', async (t) => {
  const warnings: string[] = []
  const env = { CONSTELLATION_PROVIDERS_CLOUDFLARE_TOKEN_FILE: 't' }
  loadConfig({ file: null, flags: {}, env, hostname: 'n1', onWarning: (line) => warnings.push(line) })
  t.match(warnings, [/token_file: has an effect only if the cluster sets providers.cloudflare.zone/])
})

t.test('mistakes are named', async (t) => {
  const folder = t.testdir()
  for (const [providers, message] of [
    ['cloudflare: { token_file: t, proxied: true }', /:1: providers.cloudflare.zone: not set/],
    [`cloudflare: { zone: [ a.test, b.test ], zone_id: ${'a1'.repeat(16)} }`, /fits only one zone/],
    ['rfc2136: { zone: a.test }', /providers.rfc2136.server: not set/],
    [`cloudflare: { zone: ${'a1'.repeat(16)} }`, /is the id of a zone; write its name/],
    ['cloudflare: { zone: "*.a.test" }', /is not the name of a zone/],
    ['cloudflare: { zone: a.test, dry_run: no }', /write false/],
    ['cloudflare: { zone: a.test, proxied_by_name: { www: true } }', /"www" is in no zone/],
    ['dns_webhook: { zone: a.test, url: "localhost:8888" }', /does not begin with http/],
  ] as const) {
    t.throws(() => load(folder, `providers: { ${providers} }`), message)
  }
})

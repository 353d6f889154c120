import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { zonesOf } from '../../../../agent/features/public-dns/zones.ts'
import { loadConfig, withOptions } from '../../../agent/tables.ts'
import type { PluginName } from '../servers/plugins.ts'
import { startWebhook } from '../servers/webhook.ts'
import { host, World, ZONE } from './world.ts'

export const APP = 'app.z.test'
/** The addresses of two nodes, and one of a person. */
export const [N1, N2, THEIRS] = ['192.0.2.1', '192.0.2.2', '10.9.9.9']

/** A cluster before a plugin, with the defaults of the configuration. `settings` are those of the provider. */
export async function start(t: Test, plugin: PluginName, settings = '', publicDns = '') {
  const fake = await startWebhook({ zone: ZONE, plugin })
  t.teardown(() => fake.stop())
  const folder = t.testdir()
  const world = new World()
  world.catalog.set([host(1, { dns: APP }), host(2)])
  const markers = plugin !== 'Pi-hole' && plugin !== 'OPNsense'
  /** Another process takes the lease, with a writer of its own. */
  const restart = (next = settings): void => {
    const file = join(folder, 'c.yaml')
    const provider = `zone: ${ZONE}, url: "${fake.options.url}", dry_run: false, markers: ${markers}, ${next}`
    writeFileSync(file, `providers: { dns_webhook: { ${provider} } }\npublic_dns: { ${publicDns} }`)
    Object.assign(
      world.options,
      zonesOf(withOptions(loadConfig({ file, flags: {}, env: {}, hostname: 'n1' })).publicDns, [])[0],
    )
    world.handOver()
  }
  restart()
  const wildcards = async () =>
    (await fake.records())
      .map(({ name }) => name)
      .filter((name) => name.startsWith('*'))
      .sort()
  const told = () =>
    world.keeper
      .status()
      .problems.map(({ name, message }) => `${name}: ${message}`)
      .join('\n')
  return { fake, world, restart, wildcards, told }
}

import { join, resolve } from 'node:path'
import { pino } from 'pino'
import { DockerRefusal } from '../../../discovery/health/probes/docker-refusal.ts'
import { guardDefinition } from '../../../providers/guard/definition.ts'
import type { HelperDefinition } from '../../../providers/helpers/definition.ts'
import { LinkContainers } from '../../../providers/networks/link-containers.ts'
import { HostPools } from '../../../providers/pools/host-pools.ts'
import { NameHelper } from '../../../providers/projects/data/host/name-helper.ts'
import { createPlaceholders } from '../../../providers/projects/data/release/placeholders.ts'
import { Storage } from '../../../providers/projects/data/storage/storage.ts'
import { MoveHelpers } from '../../../providers/projects/data/transfer/helpers.ts'
import { measurePath } from '../../../providers/projects/figures/disk-usage.ts'
import { SecondAddresses } from '../../../providers/reach/direct/second-addresses.ts'
import { HostRestic } from '../../../providers/restic/host-restic.ts'

/** Lets each user of the library ask for its helper, and returns the requests that reach the engine. */
export async function definitionsOfAllKinds(folder: string): Promise<Record<string, HelperDefinition>> {
  const { signal } = new AbortController()
  const requested: HelperDefinition[] = []
  const client = {
    info: async () => ({}),
    listContainers: async () => [],
    getContainer: () => ({ inspect: () => Promise.reject(new DockerRefusal(404, '', '')) }),
    createContainer: (definition: HelperDefinition) =>
      Promise.reject(new Error(`${requested.push(definition)}`)),
  }
  const engine = {
    connect: async () => ({ product: 'docker' }),
    use: async (_, call) => call(client, signal),
  }
  const node = 'n1'
  const sources = resolve(import.meta.dirname, '../../..')
  const options = { node, sources, stateDir: folder, runtimeDir: folder, dataDir: () => join(folder, 'data') }
  const store = { onChange: () => () => {}, projects: { values: new Map([['shop', { move: { id: '1' } }]]) } }
  const others = { engine, store, log: pino({ enabled: false }) }
  const [storage, restic, names] = [
    new Storage(engine, node),
    new HostRestic(options, others),
    new NameHelper(options, others),
  ]
  const place = { path: '/srv/shop' }
  const move = (isSource: boolean): Promise<unknown> =>
    new MoveHelpers(options, others)
      .call({ project: 'shop', id: '1', places: { place }, isSource }, { method: 'scan' }, signal)
      .next()
  const users: Record<string, () => Promise<unknown>> = {
    pools: () => new HostPools(options, others).support(signal),
    link: () =>
      new LinkContainers(engine).keep({ name: 'net', subnet: '10.9.0.0/16', slice: 1 }, folder, signal),
    anchor: () => storage.anchor.hold(['db'], signal),
    look: () => restic.lookAt(place, '', false, signal),
    swap: () => restic.planSwap(place.path, '1', signal),
    mounting: () => names.run('showNames', [[]], signal),
    source: () => move(true),
    target: () => move(false),
    du: () => measurePath(engine, node, place.path, signal),
    address: () =>
      new SecondAddresses({ node, dataDir: folder }, engine).add(
        { container: 'web', first: '172.18.0.2', address: '172.18.0.200', prefixBits: 24 },
        signal,
      ),
    archive: () => storage.look(place.path, signal),
    placeholder: () =>
      createPlaceholders(
        storage,
        'shop',
        { shape: { services: [{ name: 'db' }] } },
        { 'anonymous:db:/data': { volume: 'v' } },
        signal,
      ),
  }
  const program = { command: ['/c'], paths: ['/c'], libraries: ['/lib/libc.so.6'], revision: '1' }
  const definitions: Record<string, HelperDefinition> = {
    guard: guardDefinition({ node, folder, socket: '/engine.sock', withRunOnce: true, program, own: null }),
  }
  for (const [kind, use] of Object.entries(users)) {
    const cause = await use().catch((error) => error)
    const [definition] = requested.splice(0)
    if (definition === undefined) throw new Error(`no helper was requested for ${kind}`, { cause })
    definitions[kind] = definition
  }
  return definitions
}

import type { CatalogInstance, ServiceMap } from '../../../discovery/catalog/types.ts'
import type { RenderOptions } from '../../../providers/traefik/document/render.ts'
import type { Remembered } from '../../../providers/traefik/view/remembered.ts'
import { ImmutableMap } from '../../../runtime/immutable-map.ts'
import { compareText } from '../../../runtime/text.ts'
import { fc } from '../../fast-check.ts'
import { type InstanceSpec, instance } from './fixtures.ts'

/* Few names, so that instances often meet; `a_b` and `A-b` give the same host name. */
const name = fc.constantFrom('a', 'b', 'c', 'a_b', 'A-b')
const target = fc
  .tuple(name, fc.constantFrom('', '', '', '@docker', '@http', '@file', '.live', '.on.n1'))
  .map((parts) => parts.join(''))
const node = fc.constantFrom('n1', 'n2', 'n3')
const service = fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f', 'a_b', 'A-b')
const yesNo = fc.constantFrom('true', 'false')

const VALUES: Readonly<Record<string, fc.Arbitrary<string>>> = {
  'traefik.enable': fc.constant('true'),
  'traefik.http.routers.$.rule': fc.constantFrom(
    'Host(`x.example`)',
    'Host(`y.example`)',
    'Path(`/`)',
    '!Host(`x`)',
  ),
  'traefik.http.routers.$.middlewares': target,
  'traefik.http.routers.$.service': target,
  'traefik.http.routers.$.parentrefs': target,
  'traefik.http.routers.$.tls.certresolver': fc.constantFrom('constellation', 'le'),
  'traefik.http.routers.$.rul': fc.constant('a mistake'),
  'traefik.http.services.$.loadbalancer.server.port': fc.constantFrom('80', '81'),
  'traefik.http.services.$.loadbalancer.serverstransport': target,
  'traefik.http.services.$.weighted.services[0].name': target,
  'traefik.http.middlewares.$.retry.attempts': fc.constantFrom('2', '3'),
  'traefik.http.middlewares.$.compress': fc.constant('true'),
  'traefik.http.middlewares.$.chain.middlewares': target,
  'traefik.http.middlewares.$.errors.service': target,
  'traefik.http.serverstransports.$.insecureskipverify': yesNo,
  'traefik.tcp.routers.$.rule': fc.constantFrom('HostSNI(`*`)', 'HostSNI(`x.example`)'),
  'traefik.udp.routers.$.service': target,
  'constellation.tier': fc.constantFrom('1', 'priority'),
  'constellation.canary': fc.constant('10'),
  'constellation.mirror': fc.constant('20'),
  'constellation.local-first': fc.constant('true'),
  'constellation.retries': yesNo,
}
const label = fc
  .tuple(name, fc.oneof(...Object.entries(VALUES).map(([path, value]) => fc.tuple(fc.constant(path), value))))
  .map(([chosen, [path, value]]) => [path.replace('$', chosen), value] as const)
const labels = fc.array(label, { minLength: 1, maxLength: 3 }).map((list) => Object.fromEntries(list))
const spec = fc.record({
  service,
  port: fc.constantFrom(80, 8080),
  status: fc.constantFrom('passing' as const, 'passing' as const, 'critical' as const),
  own: labels,
})
const place = { node, id: fc.constantFrom('1', '2', '3') }

export const renderOptions: fc.Arbitrary<RenderOptions> = fc.record({
  entryPoints: fc.constant([]),
  release: fc.constant('3.7'),
  domain: fc.constantFrom(null, 'example.com', 'example.com'),
  retries: fc.constantFrom(true, true, false),
  resolvers: fc.constant(['constellation']),
})

/** Something that happens to a {@link World}. */
const event = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({ type: fc.constant('put'), ...place, spec, copies: fc.constantFrom(1, 2) }),
  },
  { weight: 3, arbitrary: fc.record({ type: fc.constant('remove'), ...place }) },
  fc.record({ type: fc.constant('crowd'), spec, size: fc.constantFrom(0, 0, 16) }),
  fc.record({ type: fc.constant('remember'), service, labels: fc.option(labels) }),
  fc.record({ type: fc.constant('nodes'), silent: fc.subarray(['n1', 'n2']), first: fc.option(node) }),
)

/** Rounds of events. The view is asked after each round. */
export const history = fc.array(fc.array(event, { minLength: 1, maxLength: 3 }), {
  minLength: 8,
  maxLength: 14,
})

/** A catalog, a memory of routes and nodes, as the view takes them. */
export class World {
  readonly memory = { version: 0, remembered: new Map<string, Remembered>() }
  readonly #instances = new Map<string, CatalogInstance>()
  #map: ServiceMap = new ImmutableMap()
  #silent = new Set<string>()
  #priorities = new Map<string, number>()

  readonly catalog = { byService: () => this.#map, node: () => instance({}).node }
  readonly silent = () => this.#silent
  readonly priorities = () => this.#priorities

  apply(happened: typeof event extends fc.Arbitrary<infer T> ? T : never): void {
    if (happened.type === 'nodes') {
      this.#silent = new Set(happened.silent)
      this.#priorities = new Map(happened.first === null ? [] : [[happened.first, 1]])
    } else if (happened.type === 'remember') {
      const { service: name, labels } = happened
      const remembered = new Map(this.memory.remembered)
      if (labels === null) remembered.delete(name)
      else remembered.set(name, { name, sets: [{ labels, nodes: ['n1'] }], text: '', leaving: true })
      Object.assign(this.memory, { remembered, version: this.memory.version + 1 })
    } else if (happened.type === 'crowd') {
      for (let at = 0; at < 16; at++) this.set('n4', `${at}`, at < happened.size ? happened.spec : null)
    } else {
      this.set(happened.node, happened.id, happened.type === 'put' ? happened.spec : null)
      if (happened.type === 'put' && happened.copies === 2) this.set('n5', happened.id, happened.spec)
    }
  }

  /** Replaces or removes one instance. */
  set(node: string, id: string, spec: InstanceSpec | null): void {
    const key = `${node} ${id}`
    const old = this.#instances.get(key)
    const made = spec && instance({ ...spec, node, id, nodeAddress: `10.0.0.${node.slice(1)}` })
    if (made === null) this.#instances.delete(key)
    else this.#instances.set(key, made)
    for (const name of new Set([old?.service.name, made?.service.name])) {
      if (name === undefined) continue
      const others = (this.#map.get(name) ?? []).filter((each) => each !== old)
      const list = (made?.service.name === name ? [...others, made] : others).sort(
        (a, b) =>
          compareText(a.node.record.name, b.node.record.name) || compareText(a.service.id, b.service.id),
      )
      this.#map = this.#map.with(name, list.length === 0 ? undefined : list)
    }
  }
}

import type { ServiceMap } from '../../../discovery/catalog/types.ts'
import type { DocumentPart, PartMap } from '../../../providers/traefik/parts/part.ts'
import { ImmutableMap } from '../../../runtime/immutable-map.ts'
import { type Steps, visiting } from '../../../runtime/steps.ts'
import { type RoutingOf, routingIn } from './routing.ts'
import { serviceRow } from './rows.ts'

const STEP_ROWS = 8

/** The row of each service as JSON. It makes only those rows again whose service or part of the routes has changed. */
export class ServiceTexts {
  #services: ServiceMap = new ImmutableMap()
  #parts: PartMap = new ImmutableMap()
  #texts = new ImmutableMap<string>();

  /** One update must end before the next begins. `parts` is empty without the provider for Traefik. */
  *update(services: ServiceMap, parts: PartMap): Steps<ImmutableMap<string>> {
    const names = new Set<string>()
    yield* visiting(services.changesSince(this.#services), ([name]) => names.add(name))
    yield* visiting(parts.changesSince(this.#parts), ([name]) => names.add(name))
    const shared = new Map<DocumentPart, RoutingOf>()
    let count = 0
    for (const name of names) {
      const [instances, part] = [services.get(name), parts.get(name)]
      const routingOf = part && (shared.get(part) ?? (yield* routingIn(part)))
      if (part !== undefined && routingOf !== undefined && part.services.length > 1)
        shared.set(part, routingOf)
      this.#texts = this.#texts.with(
        name,
        instances && JSON.stringify(serviceRow(name, instances, routingOf)),
      )
      if (++count % STEP_ROWS === 0) yield
    }
    this.#services = services
    this.#parts = parts
    return this.#texts
  }
}

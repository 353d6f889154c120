import { type RenderOptions, renderTraefik } from '../../../providers/traefik/document/render.ts'
import { FakeCatalog, type InstanceSpec, instance } from './fixtures.ts'

/** An instance with tags that are given without `traefik.http.`. */
export function tagged(tags: readonly string[], spec: InstanceSpec = {}): InstanceSpec {
  return { ...spec, tags: tags.map((tag) => `traefik.http.${tag}`) }
}

/** A rendering, with the section `http` as Traefik gets it. */
export function renderHttp(specs: readonly InstanceSpec[], options: Partial<RenderOptions> = {}) {
  const rendered = renderTraefik(new FakeCatalog(specs.map(instance)), { entryPoints: [], ...options })
  return { ...rendered, http: JSON.parse(rendered.body).http }
}

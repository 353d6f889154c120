import { LABELS } from '../../../../providers/projects/project.ts'
import { explainService } from '../../../../providers/traefik/explain.ts'
import { scopeOf } from '../../../../providers/traefik/rules/scope.ts'
import { objectAt } from '../../../../providers/traefik/syntax/json.ts'
import type { Host } from '../../../contract/host.ts'

const URLS_MAX = 10

/** Where visitors find a project, by the routers that lead to its containers. A name with HTTPS is not listed with HTTP too. */
export function urlsOf({ views }: Pick<Host, 'views'>, project: string): string[] {
  const rendered = views.traefik?.current()
  if (rendered === undefined) return []
  const { contributions, document } = rendered.trace
  const instances = contributions.map(({ instance }) => instance.service)
  const services = new Set(
    instances.filter(({ labels }) => labels?.[LABELS.project] === project).map(({ name }) => name),
  )
  const routers = [...services].flatMap((service) =>
    explainService(rendered, service).flatMap((each) => each.routers),
  )
  const urls = new Set(
    routers.flatMap((key) => {
      const [, name] = /^http\.routers\.(.+)$/.exec(key) ?? []
      if (name === undefined) return []
      const { rule, tls } = objectAt(document, 'http', 'routers', name)
      const { hosts, path } = scopeOf(String(rule))
      return [...(hosts ?? [])].map(
        (host) => `${tls === undefined ? 'http' : 'https'}://${host}${path || '/'}`,
      )
    }),
  )
  return [...urls]
    .filter((url) => !(url.startsWith('http:') && urls.has(url.replace('http:', 'https:'))))
    .sort()
    .slice(0, URLS_MAX)
}

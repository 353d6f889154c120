import { hash } from 'node:crypto'
import { DOMAIN_ROUTERS } from '../../../traefik/targets/own-objects.ts'
import type { Routing } from '../../model/routing.ts'

/** Returns the labels that route the domains of a service; none if it has no domain. */
export function routeLabels(project: string, service: string, { domains }: Routing): Record<string, string> {
  const prefix = `${service}-${project}`.replace(/[._]/g, '-')
  const labels: Record<string, string> = {}
  const routers: string[] = []
  for (const { name, port, balancer } of domains.filter((each) => each.service === service)) {
    // One rule with all names would be long, and Traefik would prefer it to the rule of another service for one path.
    const router = `${prefix}-${hash('sha256', name).slice(0, 8)}`
    routers.push(router)
    labels[`traefik.http.routers.${router}.rule`] = `Host(\`${name}\`)`
    if (balancer !== '') labels[`traefik.http.routers.${router}.service`] = balancer ?? `${prefix}-${port}`
    if (balancer === undefined)
      labels[`traefik.http.services.${prefix}-${port}.loadbalancer.server.port`] = String(port)
  }
  if (routers.length === 0) return {}
  return { ...labels, 'traefik.enable': 'true', [DOMAIN_ROUTERS]: routers.join() }
}

import { compareText } from '../../../../runtime/text.ts'
import type { Instance, TemplateService } from '../data.ts'

const HOST = /^(?=.{1,253}$)(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.(?!$)|$))+$/

/** A host name that a service asks for, with the instances that answer it. */
interface Site {
  readonly host: string
  readonly service: string
  readonly instances: readonly Instance[]
}

/**
 * The host names in tags `TAG=HOST`, sorted, in lower case and each once. It leaves out all that could make a proxy refuse its
 * configuration: what is no host name, and instances without an IP address, a port or a weight. A name that two services ask
 * for goes to the first.
 */
export function sitesOf(services: readonly TemplateService[], tag: string): readonly Site[] {
  const sites = new Map<string, { service: string; instances: Map<string, Instance> }>()
  for (const { name, all_instances } of services) {
    for (const instance of all_instances) {
      const { healthy, ip, endpoint, weight, tags } = instance
      for (const host of hostsIn(tags, `${tag}=`)) {
        const site = sites.get(host) ?? { service: name, instances: new Map() }
        sites.set(host, site)
        if (site.service === name && healthy && ip !== null && endpoint !== null && weight > 0)
          site.instances.set(endpoint, instance)
      }
    }
  }
  return [...sites]
    .map(([host, { service, instances }]) => ({ host, service, instances: [...instances.values()] }))
    .sort((a, b) => compareText(a.host, b.host))
}

function hostsIn(tags: readonly string[], prefix: string): readonly string[] {
  const asked = tags.filter((tag) => tag.startsWith(prefix))
  return asked.map((tag) => tag.slice(prefix.length).trim().toLowerCase()).filter((host) => HOST.test(host))
}

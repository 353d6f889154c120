import { isContainerId } from '../../../providers/docker/own-container.ts'
import { quoteValue } from '../errors.ts'
import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { integer, labels, name } from '../values.ts'

/** The settings below `node`. */
export const NODE_SETTINGS = {
  'node.name': {
    kind: name(),
    default: 'the host name',
    flag: '--node',
    doc: 'Name of this node, unique in the cluster.',
    read: (config) => config.node.name,
  },
  'node.priority': {
    kind: integer(0, 1000),
    default: '100',
    doc: 'Nodes with a lower number are preferred as holders of leases.',
    reloadable: true,
    read: (config) => config.node.priority,
  },
  'node.meta': {
    kind: labels(),
    default: '{}',
    doc: 'Labels of this node, shown in the catalog. Written "zone=a,rack=2" in the environment.',
    read: (config) => config.node.meta,
  },
} satisfies Section

/** The settings below `node` with their defaults. */
export function nodeConfig(given: Given): Config['node'] {
  const get = given.reader<typeof NODE_SETTINGS>()
  return {
    name: get('node.name') ?? nameFromHost(given),
    priority: get('node.priority') ?? 100,
    meta: get('node.meta') ?? {},
  }
}

function nameFromHost(given: Given): string {
  const { hostname, env } = given.surroundings
  // Outside of our image such a name stays valid, because earlier releases took it.
  if (env.IN_CONSTELLATION_IMAGE !== undefined && isContainerId(hostname)) {
    const what = `the host name ${quoteValue(hostname)} is the id of this container, and the next container has another`
    given.refuse('node.name', `${what}; start it with --network host, or set node.name or --node`)
  }
  try {
    return name().fromText(hostname)
  } catch (error) {
    const what = `the host name ${quoteValue(hostname)} ${(error as Error).message}; set node.name or --node`
    given.refuse('node.name', what, name().allowed)
    return hostname
  }
}

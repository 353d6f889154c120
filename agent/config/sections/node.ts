import { isContainerId } from '../../../providers/docker/engine/own-container.ts'
import { quoteValue } from '../errors.ts'
import type { Given } from '../given.ts'
import { settingsOf, unset } from '../setting.ts'
import type { Config } from '../types.ts'
import { integer, labels, name } from '../values.ts'

const setting = settingsOf((config) => config.node)

/** The settings below `node`. */
export const NODE_SETTINGS = {
  'node.name': setting(name(), unset('the host name'), 'Name of this node, unique in the cluster.', 'name', {
    flag: '--node',
  }),
  'node.priority': setting(
    integer(0, 1000),
    '100',
    'Nodes with a lower number are preferred as holders of leases.',
    'priority',
    { reloadable: true },
  ),
  'node.meta': setting(
    labels(),
    '{}',
    'Labels of this node, shown in the catalog. Written "zone=a,rack=2" in the environment.',
    'meta',
  ),
}

/** The settings below `node` with their defaults. */
export function nodeConfig(given: Given): Config['node'] {
  const node = given.fields(NODE_SETTINGS)
  return { ...node, name: node.name ?? nameFromHost(given) }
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

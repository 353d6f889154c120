import {
  type ByteKey,
  CATALOG_PREFIX,
  type CLUSTER_KEYS,
  clusterKeyOf,
  ROUTES_PREFIX,
} from '../../../../consensus/client.ts'
import { PERMISSION_DENIED } from '../../../../runtime/consul-texts.ts'
import { parseExternalKey } from '../../../cluster/external/keys.ts'

/** What the cluster keeps in its own keys, and what changes it instead of a write to the key. */
const PURPOSES: Readonly<Record<(typeof CLUSTER_KEYS)[number], string>> = {
  'constellation/access/': 'tokens, policies and roles; `constellation access` changes them',
  'constellation/autopilot':
    'the settings of autopilot; PUT /v1/operator/autopilot/configuration changes them',
  'constellation/catalog/':
    'external nodes, services and checks; PUT /v1/catalog/register and /v1/catalog/deregister change them',
  'constellation/claim/': 'what nodes ask for leases; `constellation drain` ends that of a node',
  'constellation/cluster-settings': 'the settings of the cluster; `constellation settings` changes them',
  'constellation/cordon/': 'cordons; `constellation cordon` and `constellation uncordon` change them',
  'constellation/feature-state/': 'the state of features; their commands change it',
  'constellation/lease/': 'leases; `constellation drain` gives those of a node to others',
  'constellation/public-dns/': 'what the cluster wrote into DNS zones; `constellation dns` changes it',
  'constellation/restart/': 'the latest restarts of containers; each is forgotten by itself',
  'constellation/tls-authority': 'the certificate authority; `constellation tls rotate` replaces it',
  'constellation/traefik/service/':
    'the routes of services that are gone; `constellation kv delete` forgets one at a time',
}

/** Why nobody may write this key, or delete what begins with it; null for a key of a user. */
export function whyNotWritten(key: ByteKey): string | null {
  const name = clusterKeyOf(key)
  return name === undefined ? null : `${PERMISSION_DENIED}: ${name} holds ${PURPOSES[name]}`
}

/**
 * As `whyNotWritten`, for the deletion of one key. That is allowed where the agents only forget something, and for a key that no
 * declaration can have written, because `deregister` cannot name it.
 */
export function whyNotDeleted(key: ByteKey): string | null {
  const name = clusterKeyOf(key)
  if (name === ROUTES_PREFIX || (name === CATALOG_PREFIX && parseExternalKey(key) === null)) return null
  return whyNotWritten(key)
}

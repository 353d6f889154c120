import { resolve } from 'node:path'
import type { FeatureSettings } from './feature-settings.ts'
import { Given } from './given.ts'
import { ACCESS_SETTINGS } from './sections/access.ts'
import { CHECKS_SETTINGS } from './sections/checks.ts'
import { clusterConfig } from './sections/cluster.ts'
import { dataDirConfig, snapshotsConfig } from './sections/disk.ts'
import { dnsConfig } from './sections/dns.ts'
import { etcdConfig } from './sections/etcd.ts'
import { factsConfig } from './sections/facts.ts'
import { filesConfig } from './sections/files.ts'
import { HTTP_SETTINGS } from './sections/http.ts'
import { LOG_SETTINGS } from './sections/log.ts'
import { meshConfig } from './sections/mesh.ts'
import { nodeConfig } from './sections/node.ts'
import { requestConfig } from './sections/requests.ts'
import { KV_SETTINGS, SESSIONS_SETTINGS } from './sections/store.ts'
import { tlsConfig } from './sections/tls.ts'
import { tracingConfig } from './sections/tracing.ts'
import type { Config, Schema } from './types.ts'

/**
 * Makes the configuration from the settings that were given and the defaults of the others. Notes in `given` what is
 * wrong with the settings taken together; the result counts only if there are no problems.
 */
export function assemble(given: Given, schema: Schema, features: readonly FeatureSettings[]): Config {
  const { file } = given.surroundings
  const dataDir = dataDirConfig(given)
  const cluster = clusterConfig(given)
  return deepFreeze({
    node: nodeConfig(given),
    facts: factsConfig(given),
    cluster,
    dataDir,
    mesh: meshConfig(given, cluster.join),
    http: given.fields(HTTP_SETTINGS),
    tls: tlsConfig(given, cluster.keyFile !== null || given.surroundings.isKeyOptional === true),
    ...requestConfig(given, dataDir),
    access: given.fields(ACCESS_SETTINGS),
    etcd: etcdConfig(given, cluster),
    dns: dnsConfig(given),
    kv: given.fields(KV_SETTINGS),
    sessions: given.fields(SESSIONS_SETTINGS),
    checks: given.fields(CHECKS_SETTINGS),
    log: given.fields(LOG_SETTINGS),
    tracing: tracingConfig(given),
    snapshots: snapshotsConfig(given, dataDir),
    providers: { files: filesConfig(given) },
    ...featureConfig(given, features),
    file: file === null ? null : resolve(file),
    origin: {
      schema,
      found: given.found,
      remake(found) {
        const other = new Given(found, given.surroundings)
        return { config: assemble(other, schema, features), problems: other.problems }
      },
    },
  })
}

function featureConfig(
  given: Given,
  features: readonly FeatureSettings[],
): Pick<Config, 'features' | 'addresses'> {
  const options = new Map(features.map((each) => [each, deepFreeze(each.read(given))]))
  const addresses = features.map((each) => each.addresses?.(options.get(each)))
  return {
    features: options,
    addresses: {
      floating: addresses.flatMap((each) => each?.floating ?? []),
      advertised: addresses.flatMap((each) => each?.advertised ?? []),
      needsPublic: addresses.some((each) => each?.needsPublic),
    },
  }
}

function deepFreeze<T>(value: T): T {
  if (typeof value === 'object' && value !== null) for (const each of Object.values(value)) deepFreeze(each)
  return Object.freeze(value)
}

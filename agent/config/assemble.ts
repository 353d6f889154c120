import { resolve } from 'node:path'
import { dockerConfig } from '../features/docker/settings.ts'
import { lbConfig } from '../features/load-balancer/settings.ts'
import { notifyConfig } from '../features/notify/settings.ts'
import { publicDnsConfig } from '../features/public-dns/settings.ts'
import { traefikConfig } from '../features/traefik/settings.ts'
import { Given } from './given.ts'
import { accessConfig } from './sections/access.ts'
import { checksConfig } from './sections/checks.ts'
import { clusterConfig } from './sections/cluster.ts'
import { dataDirConfig, snapshotsConfig } from './sections/disk.ts'
import { dnsConfig } from './sections/dns.ts'
import { etcdConfig } from './sections/etcd.ts'
import { factsConfig } from './sections/facts.ts'
import { filesConfig } from './sections/files.ts'
import { httpConfig } from './sections/http.ts'
import { logConfig } from './sections/log.ts'
import { meshConfig } from './sections/mesh.ts'
import { nodeConfig } from './sections/node.ts'
import { requestConfig } from './sections/requests.ts'
import { kvConfig, sessionsConfig } from './sections/store.ts'
import { tlsConfig } from './sections/tls.ts'
import { tracingConfig } from './sections/tracing.ts'
import type { Config } from './types.ts'

/**
 * Makes the configuration from the settings that were given and the defaults of the others. Notes in `given` what is
 * wrong with the settings taken together; the result counts only if there are no problems.
 */
export function assemble(given: Given): Config {
  const { file } = given.surroundings
  const dataDir = dataDirConfig(given)
  const cluster = clusterConfig(given)
  return deepFreeze({
    node: nodeConfig(given),
    facts: factsConfig(given),
    cluster,
    dataDir,
    mesh: meshConfig(given, cluster.join),
    http: httpConfig(given),
    tls: tlsConfig(given, cluster.keyFile !== null || given.surroundings.isKeyOptional === true),
    ...requestConfig(given, dataDir),
    access: accessConfig(given),
    etcd: etcdConfig(given, cluster),
    dns: dnsConfig(given),
    kv: kvConfig(given),
    sessions: sessionsConfig(given),
    checks: checksConfig(given),
    lb: lbConfig(given),
    log: logConfig(given),
    tracing: tracingConfig(given),
    snapshots: snapshotsConfig(given, dataDir),
    providers: { docker: dockerConfig(given), files: filesConfig(given), traefik: traefikConfig(given) },
    publicDns: publicDnsConfig(given),
    notify: notifyConfig(given),
    file: file === null ? null : resolve(file),
    origin: {
      found: given.found,
      remake(found) {
        const other = new Given(found, given.surroundings)
        return { config: assemble(other), problems: other.problems }
      },
    },
  })
}

function deepFreeze<T extends object>(value: T): T {
  for (const each of Object.values(value)) {
    if (typeof each === 'object' && each !== null) deepFreeze(each)
  }
  return Object.freeze(value)
}

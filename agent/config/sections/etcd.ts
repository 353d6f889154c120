import type { Given } from '../given.ts'
import { settingsOf, unset } from '../setting.ts'
import type { Config } from '../types.ts'
import { flag, list, path, shaped, text } from '../values.ts'

const endpoint = text('https://host:port or http://host:port', (value) => {
  if (!/^https?:\/\/[^/@?#\s]+:\d+\/?$/.test(value) || !URL.canParse(value))
    throw new Error('an endpoint has a scheme, a host and a port, and nothing else')
  return value.replace(/\/$/, '')
})

const word = shaped(
  '1 to 200 ASCII characters without spaces',
  /^[!-~]{1,200}$/,
  'it is empty, too long, or has other characters',
)

const setting = settingsOf((config) => config.etcd)

/** The settings below `etcd`. */
export const ETCD_SETTINGS = {
  'etcd.endpoints': setting(
    list(endpoint),
    '[]',
    'Client URLs of all members of the etcd that is the consensus backend, or to which the cluster will move.',
    'endpoints',
  ),
  'etcd.prefix': setting(
    word,
    unset('/constellation/CLUSTER-NAME/'),
    'Where the cluster keeps its keys in etcd. Nobody else may write there.',
    'prefix',
  ),
  'etcd.ca_file': setting(
    path(),
    unset('the public authorities'),
    'PEM file with the authority that signed the certificates of etcd.',
    'caFile',
  ),
  'etcd.cert_file': setting(
    path(),
    unset(),
    'PEM file with the certificate that this node shows to etcd.',
    'certFile',
  ),
  'etcd.key_file': setting(path(), unset(), 'PEM file with the private key of that certificate.', 'keyFile'),
  'etcd.user': setting(word, unset(), 'The user as whom this node logs in to etcd.', 'user'),
  'etcd.password_file': setting(path(), unset(), 'File with the password of that user.', 'passwordFile'),
  'etcd.allow_old_version': setting(
    flag(),
    'false',
    'Whether to use an etcd without the fixes of 3.4.42, 3.5.28 and 3.6.9, although it can give stale reads.',
    'allowOldVersion',
  ),
}

const PAIRS = [
  ['etcd.cert_file', 'etcd.key_file'],
  ['etcd.key_file', 'etcd.cert_file'],
  ['etcd.user', 'etcd.password_file'],
  ['etcd.password_file', 'etcd.user'],
] as const

/** The settings below `etcd` with their defaults. */
export function etcdConfig(given: Given, cluster: Config['cluster']): Config['etcd'] {
  const etcd = given.fields(ETCD_SETTINGS)
  const endpoints = [...new Set(etcd.endpoints)]
  if (cluster.engine === 'etcd' && endpoints.length === 0 && !given.isRefused('etcd.endpoints'))
    given.refuse('cluster.engine', 'etcd needs etcd.endpoints')
  for (const [one, other] of PAIRS)
    if (given.found.has(one) && !given.found.has(other)) given.refuse(one, `needs ${other} as well`)
  if (endpoints.some((url) => url.startsWith('http:'))) {
    if (etcd.caFile ?? etcd.certFile)
      given.refuse('etcd.endpoints', 'certificates are set, so all must begin with https://')
    if (etcd.user) given.warn('etcd.endpoints', 'with http:// the password is sent unencrypted')
  }
  const prefix = (etcd.prefix ?? `/constellation/${cluster.name}`).replace(/\/?$/, '/')
  return { ...etcd, endpoints, prefix }
}

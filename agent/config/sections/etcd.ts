import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { flag, list, path, text } from '../values.ts'

const endpoint = text('https://host:port or http://host:port', (value) => {
  if (!/^https?:\/\/[^/@?#\s]+:\d+\/?$/.test(value) || !URL.canParse(value))
    throw new Error('an endpoint has a scheme, a host and a port, and nothing else')
  return value.replace(/\/$/, '')
})

const word = text('1 to 200 ASCII characters without spaces', (value) => {
  if (!/^[!-~]{1,200}$/.test(value)) throw new Error('it is empty, too long, or has other characters')
  return value
})

/** The settings below `etcd`. */
export const ETCD_SETTINGS = {
  'etcd.endpoints': {
    kind: list(endpoint),
    default: '[]',
    doc: 'Client URLs of all members of the etcd that is the consensus backend, or to which the cluster will move.',
    read: (config) => config.etcd.endpoints,
  },
  'etcd.prefix': {
    kind: word,
    default: '/constellation/CLUSTER-NAME/',
    doc: 'Where the cluster keeps its keys in etcd. Nobody else may write there.',
    read: (config) => config.etcd.prefix,
  },
  'etcd.ca_file': {
    kind: path(),
    default: 'the public authorities',
    doc: 'PEM file with the authority that signed the certificates of etcd.',
    read: (config) => config.etcd.caFile,
  },
  'etcd.cert_file': {
    kind: path(),
    default: 'none',
    doc: 'PEM file with the certificate that this node shows to etcd.',
    read: (config) => config.etcd.certFile,
  },
  'etcd.key_file': {
    kind: path(),
    default: 'none',
    doc: 'PEM file with the private key of that certificate.',
    read: (config) => config.etcd.keyFile,
  },
  'etcd.user': {
    kind: word,
    default: 'none',
    doc: 'The user as whom this node logs in to etcd.',
    read: (config) => config.etcd.user,
  },
  'etcd.password_file': {
    kind: path(),
    default: 'none',
    doc: 'File with the password of that user.',
    read: (config) => config.etcd.passwordFile,
  },
  'etcd.allow_old_version': {
    kind: flag(),
    default: 'false',
    doc: 'Whether to use an etcd without the fixes of 3.4.42, 3.5.28 and 3.6.9, although it can give stale reads.',
    read: (config) => config.etcd.allowOldVersion,
  },
} satisfies Section

const PAIRS = [
  ['etcd.cert_file', 'etcd.key_file'],
  ['etcd.key_file', 'etcd.cert_file'],
  ['etcd.user', 'etcd.password_file'],
  ['etcd.password_file', 'etcd.user'],
] as const

/** The settings below `etcd` with their defaults. */
export function etcdConfig(given: Given, cluster: Config['cluster']): Config['etcd'] {
  const get = given.reader<typeof ETCD_SETTINGS>()
  const endpoints = [...new Set(get('etcd.endpoints'))]
  if (cluster.engine === 'etcd' && endpoints.length === 0 && !given.isRefused('etcd.endpoints'))
    given.refuse('cluster.engine', 'etcd needs etcd.endpoints')
  for (const [one, other] of PAIRS)
    if (get(one) !== undefined && get(other) === undefined) given.refuse(one, `needs ${other} as well`)
  if (endpoints.some((url) => url.startsWith('http:'))) {
    if (get('etcd.ca_file') ?? get('etcd.cert_file'))
      given.refuse('etcd.endpoints', 'certificates are set, so all must begin with https://')
    if (get('etcd.user')) given.warn('etcd.endpoints', 'with http:// the password is sent unencrypted')
  }
  return {
    endpoints,
    prefix: (get('etcd.prefix') ?? `/constellation/${cluster.name}`).replace(/\/?$/, '/'),
    caFile: get('etcd.ca_file') ?? null,
    certFile: get('etcd.cert_file') ?? null,
    keyFile: get('etcd.key_file') ?? null,
    user: get('etcd.user') ?? null,
    passwordFile: get('etcd.password_file') ?? null,
    allowOldVersion: get('etcd.allow_old_version') ?? false,
  }
}

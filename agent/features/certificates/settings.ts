import type { FeatureSettings } from '../../config/feature-settings.ts'
import { described, settingsOf, unset } from '../../config/setting.ts'
import {
  baseUrl,
  domain,
  duration,
  flag,
  integer,
  list,
  mailAddress,
  name,
  oneOf,
  path,
  shaped,
  text,
} from '../../config/values.ts'

/** The settings below `certificates`. */
export interface CertificatesOptions {
  /** Null turns ordering off. */
  readonly email: string | null
  readonly directory: string
  readonly stagingDirectory: string | null
  readonly caFile: string | null
  readonly eabKeyId: string | null
  readonly eabKeyFile: string | null
  readonly profile: string | null
  readonly keyType: 'ec256' | 'ec384' | 'rsa2048' | 'rsa4096'
  readonly challenge: 'auto' | 'http' | 'dns'
  readonly dnsWaitMs: number | null
  readonly names: readonly string[]
  readonly resolvers: readonly string[]
  readonly domains: readonly string[]
  readonly nodeHosts: boolean
  readonly secretFile: string | null
  /** Null = ports 80 and 443 of this host. */
  readonly entrance: readonly string[] | null
  readonly challengePort: number
}

export const LETS_ENCRYPT = 'https://acme-v02.api.letsencrypt.org/directory'

const httpsUrl = shaped('a URL that begins with https://', /^https:\/\/[^\s/@]+(\/\S*)?$/)
const STAGING = /^https:\/\/[^/]*(staging[\w.-]*\.letsencrypt\.org|test-api\.pki\.goog)\b/i
const directoryUrl = text(httpsUrl.allowed, (value) => {
  if (STAGING.test(value))
    throw new Error(
      'is a staging CA, whose certificates would replace those that browsers trust; `constellation certificates check` tries it without that',
    )
  return httpsUrl.fromText(value)
})
const hostName = text('names such as example.com or *.example.com', (value) => {
  const wildcard = value.startsWith('*.') ? '*.' : ''
  return wildcard + domain().fromText(value.slice(wildcard.length))
})

const ofNode = settingsOf((options: CertificatesOptions) => options, { reloadable: true })
const ofCluster = settingsOf((options: CertificatesOptions) => options, {
  reloadable: true,
  class: 'cluster',
})
const TABLE = {
  'certificates.email': ofCluster(
    mailAddress,
    unset(),
    'Address of the account at the CA. Setting it turns ordering on, and agrees to the terms of that CA.',
    'email',
  ),
  'certificates.directory': ofCluster(
    directoryUrl,
    LETS_ENCRYPT,
    'The ACME directory of the CA.',
    'directory',
  ),
  'certificates.staging_directory': ofCluster(
    httpsUrl,
    unset("that of Let's Encrypt if it is the CA, else none"),
    'An ACME directory for trials. Its certificates are never served.',
    'stagingDirectory',
  ),
  'certificates.ca_file': ofNode(
    path(),
    unset('the public roots'),
    'Root certificates that the HTTPS of the directory is checked against.',
    'caFile',
  ),
  'certificates.eab_key_id': ofCluster(
    shaped('the key id that the CA gave you', /^\S+$/),
    unset(),
    'Key id for external account binding.',
    'eabKeyId',
  ),
  'certificates.eab_key_file': ofNode(
    path(),
    unset(),
    'File with the HMAC key for external account binding, in base64url.',
    'eabKeyFile',
  ),
  'certificates.profile': ofCluster(
    shaped('a profile of the CA, such as shortlived', /^[\w.-]+$/),
    unset("the CA's default"),
    'The profile to order.',
    'profile',
  ),
  'certificates.key_type': ofCluster(
    oneOf(['ec256', 'ec384', 'rsa2048', 'rsa4096']),
    'ec256',
    'The kind of key for new certificates.',
    'keyType',
  ),
  'certificates.challenge': ofCluster(
    oneOf(['auto', 'http', 'dns']),
    'auto',
    'How the cluster proves its names. `auto`: DNS-01 in the zones that it writes, otherwise HTTP-01.',
    'challenge',
  ),
  'certificates.dns_wait': ofCluster(
    duration('0s', '2m'),
    unset('the name servers are asked'),
    'For nodes that cannot reach the name servers: how long a TXT record needs until the CA can see it.',
    'dnsWaitMs',
  ),
  'certificates.names': ofCluster(
    list(hostName),
    described('[]', []),
    'Names to order beside those of routers, wildcards too.',
    'names',
  ),
  'certificates.resolvers': ofCluster(
    list(name()),
    described('[]', []),
    "Names of Traefik's resolvers that the cluster stands in for, beside `constellation`.",
    'resolvers',
  ),
  'certificates.domains': ofCluster(
    list(domain()),
    described('`providers.traefik.domain` and the DNS zones; without those, all', []),
    'Labels can ask only for names in these domains.',
    'domains',
  ),
  'certificates.node_hosts': ofCluster(
    flag(),
    'false',
    'Whether the names `service.node.domain` are ordered too.',
    'nodeHosts',
  ),
  'certificates.entrance': ofNode(
    list(baseUrl()),
    unset('ports 80 and 443 of the host that polls'),
    'Where this agent tries an HTTP-01 challenge at its Traefik: one `http://HOST:PORT` and one `https://HOST:PORT`. `[]` = nowhere.',
    'entrance',
  ),
  'certificates.challenge_port': ofNode(
    integer(0, 65_535),
    '0',
    'The port at which this agent serves open HTTP-01 challenges to its Traefik. 0 = any free one. The packaged unit allows none below 1024.',
    'challengePort',
  ),
  'certificates.secret_file': ofNode(
    path(),
    unset('`certificates.secret` in `data_dir`, made by the agent'),
    'File with the secret that a Traefik or `certificates export` shows to get private keys from this agent.',
    'secretFile',
  ),
}

export const CERTIFICATES_SETTINGS: FeatureSettings<CertificatesOptions> = {
  table: TABLE,
  read: (given) => given.fields(TABLE),
}

import { CertificateFileError, readClientCa, readKeyPair } from '../certificate-files.ts'
import type { Given } from '../given.ts'
import { settingsOf, unset } from '../setting.ts'
import type { TlsConfig } from '../types.ts'
import { duration, flag, host, list, listenAddress, oneOf, path, shaped, text } from '../values.ts'

const setting = settingsOf((config) => config.tls)
/** These have a value while TLS is off, too. */
const always = settingsOf((config) => config)

/** The settings below `tls`. */
export const TLS_SETTINGS = {
  'tls.auto': always(
    flag(),
    'false',
    'Serve HTTPS with a certificate that the cluster makes and renews itself.',
    ({ tls }) => tls?.files === null,
  ),
  'tls.names': always(
    list(host()),
    '[]',
    'Further names and addresses under which clients reach this node over HTTPS. `tls.auto` puts them into the certificate.',
    ({ tls }) => tls?.names ?? [],
  ),
  'tls.lifetime': setting(
    duration('10s', '2160h'),
    '72h',
    'How long a certificate of `tls.auto` is valid. It is renewed after half of that time.',
    'lifetimeMs',
  ),
  'tls.cert_file': setting(
    path(),
    unset(),
    'Serve HTTPS with this PEM certificate, followed by its intermediates. It is read again when it changes.',
    ({ files }) => files?.cert,
  ),
  'tls.key_file': setting(
    path(),
    unset(),
    'The PEM key of `tls.cert_file`, without a passphrase.',
    ({ files }) => files?.key,
  ),
  'tls.listen': setting(
    listenAddress(),
    unset('none: http.listen speaks HTTPS'),
    'A second address for HTTPS. With it, `http.listen` keeps speaking plain HTTP.',
    'listen',
  ),
  'tls.client_ca_file': setting(
    path(),
    unset(),
    'PEM certificates of the authorities that sign the certificates of clients. It is read again when it changes.',
    'clientCaFile',
  ),
  'tls.client_auth': setting(
    oneOf(['required', 'optional']),
    'required',
    'Whether a client must show a certificate if `tls.client_ca_file` is set.',
    'clientAuth',
  ),
  'tls.client_roles': always(
    {
      shape: 'map',
      allowed: 'at most 256 pairs NAME: ROLE',
      entriesMax: 256,
      key: text('a common name, or an alternative name of the kind DNS, URI or email', (value) => {
        if (value === '') throw new Error('is empty')
        return value
      }),
      value: shaped('the name of a role', /^[\w-]{1,256}$/, 'is not the name of a role'),
    },
    '{}',
    'The role that a client gets for a name in its certificate.',
    ({ tls }) => tls?.clientRoles ?? {},
    { reloadable: true },
  ),
}

/** The settings below `tls` with their defaults; null if TLS is off. Refuses what is wrong with them and their files. */
export function tlsConfig(given: Given, hasClusterKey: boolean): TlsConfig | null {
  const get = given.reader(TLS_SETTINGS)
  const refuse = (what: string, ...keys: readonly (keyof typeof TLS_SETTINGS)[]) => {
    for (const key of keys) if (given.found.has(key)) given.refuse(key, what)
  }
  const [cert, key, clientCa] = [get('tls.cert_file'), get('tls.key_file'), get('tls.client_ca_file')]
  const isAuto = get('tls.auto')
  if (key === null) refuse('needs tls.key_file', 'tls.cert_file')
  if (cert === null) refuse('needs tls.cert_file', 'tls.key_file')
  if (clientCa === null) refuse('needs tls.client_ca_file', 'tls.client_auth', 'tls.client_roles')
  if (isAuto) refuse('cannot be used with tls.auto; remove one of them', 'tls.cert_file')
  if (isAuto && !hasClusterKey) {
    refuse(
      'needs cluster.key_file to encrypt the authority; make one with `constellation keygen`',
      'tls.auto',
    )
  }
  if (!isAuto && cert === null) {
    refuse('needs tls.auto or tls.cert_file', 'tls.listen', 'tls.client_ca_file')
    return null
  }
  const files = cert === null || key === null ? null : { cert, key }
  try {
    if (files !== null) readKeyPair(files)
    if (clientCa !== null) readClientCa(clientCa)
  } catch (error) {
    if (!(error instanceof CertificateFileError)) throw error
    refuse(error.message, error.setting)
  }
  return {
    ...given.fields(TLS_SETTINGS),
    files,
    names: get('tls.names'),
    clientRoles: get('tls.client_roles'),
  }
}

import { CertificateFileError, readClientCa, readKeyPair } from '../../security/tls/certificate-files.ts'
import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { TlsConfig } from '../types.ts'
import { duration, flag, host, list, listenAddress, oneOf, path, text } from '../values.ts'

/** The settings below `tls`. */
export const TLS_SETTINGS = {
  'tls.auto': {
    kind: flag(),
    default: 'false',
    doc: 'Serve HTTPS with a certificate that the cluster makes and renews itself.',
    read: ({ tls }) => tls?.files === null,
  },
  'tls.names': {
    kind: list(host()),
    default: '[]',
    doc: 'Further names and addresses under which clients reach this node over HTTPS. `tls.auto` puts them into the certificate.',
    read: ({ tls }) => tls?.names ?? [],
  },
  'tls.lifetime': {
    kind: duration('10s', '2160h'),
    default: '72h',
    doc: 'How long a certificate of `tls.auto` is valid. It is renewed after half of that time.',
    read: ({ tls }) => tls?.lifetimeMs ?? null,
  },
  'tls.cert_file': {
    kind: path(),
    default: 'none',
    doc: 'Serve HTTPS with this PEM certificate, followed by its intermediates. It is read again when it changes.',
    read: ({ tls }) => tls?.files?.cert ?? null,
  },
  'tls.key_file': {
    kind: path(),
    default: 'none',
    doc: 'The PEM key of `tls.cert_file`, without a passphrase.',
    read: ({ tls }) => tls?.files?.key ?? null,
  },
  'tls.listen': {
    kind: listenAddress(),
    default: 'none: http.listen speaks HTTPS',
    doc: 'A second address for HTTPS. With it, `http.listen` keeps speaking plain HTTP.',
    read: ({ tls }) => tls?.listen ?? null,
  },
  'tls.client_ca_file': {
    kind: path(),
    default: 'none',
    doc: 'PEM certificates of the authorities that sign the certificates of clients. It is read again when it changes.',
    read: ({ tls }) => tls?.clientCaFile ?? null,
  },
  'tls.client_auth': {
    kind: oneOf(['required', 'optional']),
    default: 'required',
    doc: 'Whether a client must show a certificate if `tls.client_ca_file` is set.',
    read: ({ tls }) => tls?.clientAuth ?? null,
  },
  'tls.client_roles': {
    kind: {
      shape: 'map',
      allowed: 'at most 256 pairs NAME: ROLE',
      entriesMax: 256,
      key: text('a common name, or an alternative name of the kind DNS, URI or email', (value) => {
        if (value === '') throw new Error('is empty')
        return value
      }),
      value: text('the name of a role', (value) => {
        if (!/^[\w-]{1,256}$/.test(value)) throw new Error('is not the name of a role')
        return value
      }),
    },
    default: '{}',
    doc: 'The role that a client gets for a name in its certificate.',
    reloadable: true,
    read: ({ tls }) => tls?.clientRoles ?? {},
  },
} satisfies Section

/** The settings below `tls` with their defaults; null if TLS is off. Refuses what is wrong with them and their files. */
export function tlsConfig(given: Given, hasClusterKey: boolean): TlsConfig | null {
  const get = given.reader<typeof TLS_SETTINGS>()
  const refuse = (what: string, ...keys: readonly (keyof typeof TLS_SETTINGS)[]) => {
    for (const key of keys) if (given.found.has(key)) given.refuse(key, what)
  }
  const [cert, key, clientCa] = [get('tls.cert_file'), get('tls.key_file'), get('tls.client_ca_file')]
  const isAuto = get('tls.auto') === true
  if (key === undefined) refuse('needs tls.key_file', 'tls.cert_file')
  if (cert === undefined) refuse('needs tls.cert_file', 'tls.key_file')
  if (clientCa === undefined) refuse('needs tls.client_ca_file', 'tls.client_auth', 'tls.client_roles')
  if (isAuto) refuse('cannot be used with tls.auto; remove one of them', 'tls.cert_file')
  if (isAuto && !hasClusterKey) {
    refuse(
      'needs cluster.key_file to encrypt the authority; make one with `constellation keygen`',
      'tls.auto',
    )
  }
  if (!isAuto && cert === undefined) {
    refuse('needs tls.auto or tls.cert_file', 'tls.listen', 'tls.client_ca_file')
    return null
  }
  const files = cert === undefined || key === undefined ? null : { cert, key }
  try {
    if (files !== null) readKeyPair(files)
    if (clientCa !== undefined) readClientCa(clientCa)
  } catch (error) {
    if (!(error instanceof CertificateFileError)) throw error
    refuse(error.message, error.setting)
  }
  return {
    files,
    names: get('tls.names') ?? [],
    lifetimeMs: get('tls.lifetime') ?? 72 * 3_600_000,
    listen: get('tls.listen') ?? null,
    clientCaFile: clientCa ?? null,
    clientAuth: get('tls.client_auth') ?? 'required',
    clientRoles: get('tls.client_roles') ?? {},
  }
}

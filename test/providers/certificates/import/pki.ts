import { X509Certificate } from 'node:crypto'
import * as x509 from '@peculiar/asn1-x509'
import { Issuers } from '../../../../providers/certificates/import/chain.ts'
import { type GatherOptions, gather } from '../../../../providers/certificates/import/gather.ts'
import { extension } from '../../../../runtime/x509.ts'
import { certify, DAY_MS, type Terms } from '../test-ca.ts'

type Made = ReturnType<typeof certify>

export const inDays = (days: number): number => Date.now() + days * DAY_MS
export const EXPIRED = { notBefore: inDays(-100), notAfter: inDays(-10) }
/** What a public CA puts into its certificates. */
export const PUBLIC = extension(
  x509.id_ce_certificatePolicies,
  new x509.CertificatePolicies([new x509.PolicyInformation({ policyIdentifier: '2.23.140.1.2.1' })]),
)
export const IS_CA = extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true }), true)

/** A root, or with an issuer an intermediate. */
export function authority(name: string, issuer: Made | null = null, terms: Terms = {}) {
  return withKeyText(
    certify(name, issuer, [IS_CA], { notBefore: inDays(-1000), notAfter: inDays(1000), ...terms }),
  )
}

/** The certificate of a server. Without an issuer it signs itself. */
export function server(
  names: string | readonly string[],
  issuer: Made | null,
  terms: Terms = {},
  more: x509.Extension[] = [],
) {
  const general = [names].flat().map((dNSName) => new x509.GeneralName({ dNSName }))
  const alternative = extension(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(general))
  return withKeyText(
    certify([names].flat()[0] ?? 'server', issuer, general.length > 0 ? [alternative, ...more] : more, terms),
  )
}

function withKeyText(made: Made) {
  return { ...made, keyPem: String(made.key.export({ type: 'pkcs8', format: 'pem' })) }
}

/** Gathers from files that are given by name. `lines` has one for each thing that is left out. */
export function gatherFrom(
  files: Readonly<Record<string, string | Buffer>>,
  options: Partial<GatherOptions> & { known?: readonly Made[]; isInFolder?: boolean } = {},
) {
  const { known = [], isInFolder = false } = options
  const roots = () => new Issuers(known.map(({ pem }) => new X509Certificate(pem)))
  const input = Object.entries(files).map(([name, content]) => ({
    name,
    bytes: Buffer.from(content),
    isInFolder,
  }))
  const gathered = gather(input, { roots, nowMs: Date.now(), isPrivateCa: false, ...options })
  return {
    ...gathered,
    pairs: gathered.certificates.map(({ certificate, key }) => [certificate.chain, key]),
    lines: gathered.leftOut.map(
      ({ outcome, code, subject, source }) => `${outcome} ${code}: ${subject} in ${source}`,
    ),
    message: gathered.leftOut.map(({ message }) => message).join('\n'),
  }
}

/** An entry of `Certificates` in acme.json. */
export function acmeEntry(main: string, chain: string, key: string) {
  return { domain: { main }, certificate: btoa(chain), key: btoa(key), Store: 'default' }
}

/** Whether a text holds 16 characters in a row of the base64 of a key. */
export function quotesKey(text: string, keyPem: string): boolean {
  return [keyPem.replace(/-----.*|\n/g, ''), btoa(keyPem)].some((letters) =>
    Array.from({ length: letters.length - 16 }, (_, at) => letters.slice(at, at + 16)).some((part) =>
      text.includes(part),
    ),
  )
}

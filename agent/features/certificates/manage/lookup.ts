import { type Certificate, coveringNames } from '../../../../providers/certificates/certificate.ts'
import { servedOf } from '../../../../providers/certificates/served.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { HOST_NAME_CHARS_MAX } from '../../../../runtime/host-name.ts'
import { suggest } from '../../../../runtime/suggest.ts'
import { abridged, shorten } from '../../../../runtime/text.ts'
import { HttpError, notFound } from '../../../http/base/errors.ts'

/**
 * The id of the certificate that has this id, or else of the only one that lists this name; null if there is none. A wildcard
 * that only covers the name does not count, since other names depend on it.
 * @throws HttpError 409 if several list the name
 */
export function idToRemove(store: CertificateStore, name: string): string | null {
  if (store.certificates.has(name) || store.locked.includes(name)) return name
  const ids = [
    ...[...store.certificates.values()].filter(({ names }) => names.includes(name)).map(({ id }) => id),
    ...store.locked.filter((id) => id.startsWith(`${name}+`)),
  ]
  if (ids.length <= 1) return ids[0] ?? null
  const message = `${ids.length} certificates have the name "${name}"; give the id of one: ${abridged(ids.toSorted(), 10)}`
  throw new HttpError<'CRT_AMBIGUOUS'>('CRT_AMBIGUOUS', 409, message)
}

/** The certificate that is served for a name: one that lists it before a wildcard, and of those the last to end. */
export function servedFor(store: CertificateStore, name: string, nowMs: number): Certificate | undefined {
  const { certificates } = servedOf(store.certificates.values(), nowMs)
  return coveringNames(name).flatMap((each) => certificates.filter(({ names }) => names.includes(each)))[0]
}

/** Tells whether a certificate that has not expired covers a name. */
export function coverageOf(store: CertificateStore, nowMs: number): (name: string) => boolean {
  const valid = [...store.certificates.values()].filter(({ notAfter }) => notAfter >= nowMs)
  const covered = new Set(valid.flatMap(({ names }) => names))
  return (name) => coveringNames(name).some((each) => covered.has(each))
}

/** 404, with the name that was probably meant. */
export function noSuchCertificate(store: CertificateStore, name: string): HttpError {
  const names = new Set([...store.certificates.values()].flatMap((each) => each.names))
  const wildcard = coveringNames(name).find((each) => names.has(each))
  const meant = name.length > HOST_NAME_CHARS_MAX ? null : suggest(name, [...names])
  let advice = '`constellation certificates list` shows all'
  if (meant !== null) advice = `did you mean "${meant}"?`
  if (wildcard !== undefined) advice = `the one for "${wildcard}" covers it`
  return notFound(`no certificate has the name or id "${shorten(name, HOST_NAME_CHARS_MAX)}"; ${advice}`)
}

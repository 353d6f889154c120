import { formatHostPort, type HostPort } from '../../../../discovery/host-port.ts'
import { timeText } from '../../../../providers/certificates/certificate.ts'
import type { ServedObservation } from '../../../../providers/certificates/health/served-watch.ts'
import type { Poll } from '../../../../providers/traefik/polls/polls.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { explained, type Finding } from '../../../findings/finding.ts'
import { finding } from './codes.ts'

const expiryFindingsModule = onFirstUse<typeof import('./expiry-findings.ts')>(
  import.meta,
  './expiry-findings.ts',
)

/** The last poll of a Traefik that still polls. */
export type TraefikPoll = Pick<Poll, 'address' | 'keys' | 'status'> & {
  readonly isLocal: boolean
  readonly agoMs: number
}

const SECRET_FAULTS = {
  none: 'it polls without the secret of certificates.secret_file',
  wrong: 'it polls with a secret that is not that of certificates.secret_file',
  exposed: 'it polls by plain HTTP, and private keys leave a host only over HTTPS',
} as const

const SHOWN = {
  default: 'its default certificate',
  none: 'no certificate',
  invalid: 'an invalid certificate of its own',
  own: 'a certificate of its own',
} as const

const OWN_REMEDY =
  "Remove that certificate from Traefik's `acme.json` or file provider, and restart Traefik. Remove its resolver too, or it orders the certificate again. To serve it on every host, import it first: `sudo constellation certificates import FILE`."

/** The names of routers whose visitors get a warning on this host, although the cluster has a valid certificate. */
export function warnedNames(observations: readonly ServedObservation[], nowMs: number): readonly string[] {
  return observations
    .filter(({ verdict }) => verdict !== 'cluster' && verdict !== 'own')
    .filter(({ target }) => target.isRouted && target.certificates.some(({ notAfter }) => nowMs <= notAfter))
    .map(({ target }) => target.name)
}

/** The Traefiks that get no certificates from `node`. @param warned as `warnedNames` answers it */
export function secretFindings(
  node: string,
  polls: readonly TraefikPoll[],
  warned: readonly string[],
): readonly Finding[] {
  return polls.flatMap(({ address, isLocal, keys, status }) => {
    // A refused poll is `traefik-refused`.
    if (keys === 'valid' || status !== 200) return []
    const isWarned = isLocal && warned.length > 0
    return finding('traefik-without-certificates', {
      node,
      severity: isWarned ? 'fail' : 'warn',
      ...(!isLocal && { subject: address }),
      ...explained(
        isLocal
          ? `Traefik on ${node} gets no certificates`
          : `Traefik at ${address} gets no certificates from ${node}`,
        SECRET_FAULTS[keys] +
          (isWarned ? `, so visitors of ${expiryFindingsModule().quoted(warned)} get a warning there` : ''),
      ),
      ...(keys === 'exposed' && {
        remedy:
          'Let it poll an agent on its own host, or give this agent `tls` and Traefik an endpoint with https://. Then replace the secret, which has crossed the network in clear text.',
      }),
    })
  })
}

/** What the Traefik of `node` shows in place of the certificates that it has fetched. */
export function servedFindings(
  node: string,
  place: HostPort | null,
  observations: readonly ServedObservation[],
  nowMs: number,
): readonly Finding[] {
  const warned = new Set(warnedNames(observations, nowMs))
  // Without a router of ours, a certificate may come from an application that Traefik's own files pass the name to.
  const wrong = observations.filter(({ target, verdict }) => target.isRouted || verdict === 'default')
  return (['default', 'none', 'invalid', 'own'] as const).flatMap((kind) => {
    const all = wrong.filter(({ verdict }) => verdict === kind)
    const [first] = all
    if (first === undefined) return []
    const names = all.map(({ target }) => target.name)
    const { handshake } = first
    const own = (kind === 'own' || kind === 'invalid') && handshake.kind === 'shown' ? handshake : null
    const at = place === null ? '' : ` at ${formatHostPort(place)}`
    return finding('certificate-not-served', {
      node,
      subject: kind,
      severity: names.some((name) => warned.has(name)) ? 'fail' : 'warn',
      ...explained(
        `Traefik on ${node} shows ${SHOWN[kind]} for ${expiryFindingsModule().quoted(names)}`,
        own === null
          ? `it has fetched the certificates of the cluster, but does not use them${at}`
          : `"${own.issuer}" issued it, it ${own.fits ? `ends on ${timeText(own.notAfter)}` : 'is for other names'}, and it hides that of the cluster${at}`,
      ),
      ...(own?.fits && { remedy: OWN_REMEDY }),
    })
  })
}

import type { Certificate } from '../../../../providers/certificates/certificate.ts'
import { shareLeft } from '../../../../providers/certificates/certificate.ts'
import { earlyIssuer } from '../../../../providers/certificates/health/expiry.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { MetricGroup, type Series } from '../../../../runtime/metrics.ts'
import type { Host } from '../../../contract/host.ts'
import type { CertificateHealth } from './health.ts'

/** Every node has each series, so more would cost Prometheus much and tell an alert nothing. */
const CERTIFICATES_MAX = 50
const FINGERPRINT_CHARS = 16

/** The metrics below `constellation_certificates_`. They are worked out at each scrape. */
export function addHealthMetrics(
  { metrics, clock, isAccessOff }: Pick<Host, 'metrics' | 'clock' | 'isAccessOff'>,
  store: Pick<CertificateStore, 'certificates'>,
  health: Pick<CertificateHealth, 'needs' | 'warned'>,
): void {
  const group = new MetricGroup(metrics, 'constellation_certificates_')
  // The metrics of one scrape share one look.
  let looking: ReturnType<CertificateHealth['needs']> | null = null
  const needs = () => {
    looking ??= health.needs().finally(() => {
      looking = null
    })
    return looking
  }
  const times = (timeOf: (certificate: Certificate) => number) => async (): Promise<readonly Series[]> => {
    const left = (each: Certificate): number => shareLeft({ ...each, notAfter: endOf(each) }, clock.wall())
    return (await needs()).needed
      .map(({ certificate }) => ({ certificate, share: left(certificate) }))
      .sort((a, b) => a.share - b.share)
      .slice(0, CERTIFICATES_MAX)
      .map(({ certificate }) => [
        isAccessOff() ? certificate.id : certificate.fingerprint.slice(0, FINGERPRINT_CHARS),
        timeOf(certificate) / 1000,
      ])
  }
  group.readGauge('stored', 'Certificates of the cluster, expired ones too', () => store.certificates.size)
  group.readGauges(
    'not_after_timestamp_seconds',
    `When a certificate in use ends, or an issuer of it before that; for the ${CERTIFICATES_MAX} with the least of their lifetime left. With access control, which guards names, the label is the start of the fingerprint`,
    ['certificate'],
    times(endOf),
  )
  group.readGauges(
    'not_before_timestamp_seconds',
    'When each of those certificates became valid',
    ['certificate'],
    times(({ notBefore }) => notBefore),
  )
  group.readGauge(
    'missing',
    'Certificates that the cluster wants, while a name of theirs has no valid one',
    async () => (await needs()).orders.filter(({ renewAt }) => renewAt === null).length,
  )
  group.readGauge(
    'unserved_names',
    'Names of routers whose visitors get a warning from the Traefik of this host, although the cluster has a valid certificate',
    () => health.warned.length,
  )
}

function endOf(certificate: Certificate): number {
  return (earlyIssuer(certificate) ?? certificate).notAfter
}

import { formatHostPort } from '../../../../discovery/host-port.ts'
import { timeText } from '../../../../providers/certificates/certificate.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { counted, listed } from '../../../../runtime/words.ts'
import type { Host } from '../../../contract/host.ts'
import { explained, type Finding, ok, type Summary, skipped } from '../../../findings/finding.ts'
import type { FindingSource } from '../../../findings/source.ts'
import type { Views } from '../../../findings/views.ts'
import { RECENT_MS } from '../../traefik/pollers.ts'
import type { PrivateKeyAccess } from '../key-access.ts'
import type { CertificatesOptions } from '../settings.ts'
import { finding } from './codes.ts'
import type { CertificateHealth } from './health.ts'
import { isOldRelease } from './hosts.ts'
import { secretFindings, servedFindings } from './traefik-findings.ts'

const expiryFindingsModule = onFirstUse<typeof import('./expiry-findings.ts')>(
  import.meta,
  './expiry-findings.ts',
)

interface Parts {
  readonly store: CertificateStore
  readonly right: Pick<PrivateKeyAccess, 'problem'>
  readonly health: CertificateHealth
}

/** The ends of certificates, which every node knows, and what only this node knows about its keys and its Traefik. */
export function healthSources(host: Host<CertificatesOptions>, parts: Parts): readonly FindingSource[] {
  const { store, health } = parts
  return [
    {
      isShared: true,
      find: async (views) => {
        if (!health.isUsed) return []
        const { needed, orders } = await health.needs()
        const isOrdering = host.options().email !== null
        return [
          ...expiryFindingsModule().expiryFindings(needed, { orders, isOrdering, nowMs: host.clock.wall() }),
          ...oldReleaseFindings(host, views),
        ]
      },
      summaries: () => summaries(parts),
      onChange: (listener) => store.onChange(listener),
    },
    {
      find: () => (health.isUsed ? ownFindings(host, parts) : []),
      onChange: (listener) => health.onChange(listener),
    },
  ]
}

function oldReleaseFindings({ membership }: Pick<Host, 'membership'>, views: Views): readonly Finding[] {
  return membership
    .members()
    .filter((member) => member.status === 'alive' && isOldRelease(member))
    .filter(({ name }) => (views.get(name)?.unpolledMs ?? RECENT_MS) < RECENT_MS)
    .map(({ name: node }) =>
      finding('certificates-old-release', {
        node,
        ...explained(`Traefik on ${node} gets no certificates`, 'its agent is of a release without them'),
      }),
    )
}

function ownFindings(
  { node, clock, options }: Pick<Host<CertificatesOptions>, 'node' | 'clock' | 'options'>,
  { store, right, health }: Parts,
): Finding[] {
  const { locked } = store
  const polls = health.polls()
  const secrets = secretFindings(node, polls, health.warned)
  const hasFetched = polls.every(({ isLocal, keys }) => !isLocal || keys === 'valid')
  const found = [
    ...secrets,
    ...(hasFetched
      ? servedFindings(node, health.watch.place, health.watch.observations(), clock.wall())
      : []),
  ]
  if (locked.length > 0)
    found.push(
      finding('certificates-locked', {
        node,
        ...explained(
          `${node} cannot decrypt ${counted(locked.length, 'certificate')}`,
          `none of its cluster keys opens ${expiryFindingsModule().quoted(locked)}`,
        ),
      }),
    )
  else if (options().email !== null && store.isAccountLocked(options().directory))
    found.push(
      finding('certificates-locked', {
        node,
        severity: 'warn',
        seen: `${node} cannot decrypt the ACME account`,
      }),
    )
  if (right.problem !== null)
    found.push(
      finding('certificates-secret-file', {
        node,
        severity: polls.length > 0 ? 'fail' : 'warn',
        ...explained(`${node} gives no Traefik certificates`, right.problem),
      }),
    )
  return found
}

async function summaries({ store, health }: Parts): Promise<readonly Summary[]> {
  if (!health.isUsed) return [skipped('certificates', 'the cluster has none, and orders none')]
  const [first] = (await health.needs()).needed
  const { place } = health.watch
  const { size } = store.certificates
  const right = health.watch.observations().filter(({ verdict }) => verdict === 'cluster')
  const texts = [
    counted(size, 'certificate'),
    ...(first === undefined ? [] : [`the first ends on ${timeText(first.certificate.notAfter)}`]),
    ...(place === null
      ? []
      : [`Traefik at ${formatHostPort(place)} shows them for ${counted(right.length, 'name')}`]),
  ]
  const places = listed(health.places().map(formatHostPort))
  const unseen = `no Traefik answers a handshake at ${places}, so nobody sees what it serves; name one of its ports in \`certificates.entrance\``
  return [
    ok('certificates', texts.join('; ')),
    ...(health.watch.isLost ? [skipped('certificates', unseen)] : []),
  ]
}

import { isLoopback } from '../config/host-port.ts'
import { type Finding, finding } from '../findings/finding.ts'
import type { AccessControl } from '../security/access/access-control.ts'
import { accessMeta, isOlder } from '../security/access/announcement.ts'
import { ANYBODY } from '../security/access/caller.ts'
import { idleDenials } from '../security/access/rules/warnings.ts'
import { textOf } from '../security/access/state/directory.ts'
import type { Policy } from '../security/access/state/records.ts'
import { unconfirmedMembers } from '../security/access/unconfirmed.ts'
import { visibleCatalog } from '../security/access/visible-catalog.ts'
import type { Core } from './core.ts'
import type { DiscoveryParts } from './facts.ts'

/** Makes gossip, the catalog, DNS, the findings and the log follow access control. Call it before that starts. */
export function followAccess(parts: Core): void {
  const { config, self, membership, catalog, client, access, dns, findings } = parts
  const log = parts.logger('access')
  const isExposed = (): boolean => access.status === 'off' && !isLoopback(config.http.listen.host)
  let dnsScope = ANYBODY.scope
  let wasExposed = false
  access.onChange(() => {
    self.access = accessMeta(access.directory.onSince('access'), config.access.required)
    self.announce(membership, client.status())
    catalog.store.restrict(
      access.restrictsServices ? (node, service) => access.mayAnnounce(node, service) : null,
    )
    const reader = access.forPurpose('dns')
    if (reader.scope !== dnsScope)
      dns.show(visibleCatalog(catalog.store, reader), (service) => reader.may('service:read', service))
    dnsScope = reader.scope
    if (isExposed() && !wasExposed) {
      log.warn(
        { http: self.http },
        'the HTTP API listens beyond loopback without access control: give Traefik and other programs a token, then run `constellation access enable`',
      )
    }
    wasExposed = isExposed()
  })
  findings.add({
    find: () =>
      isExposed()
        ? [
            finding('http-open', {
              node: access.node,
              seen: `${access.node} listens on ${self.http} without access control`,
            }),
          ]
        : hiddenServices(access, parts),
    onChange: (listener) => access.onChange(listener),
  })
  findings.add({ find: () => openNodes(access, parts), isShared: true })
  findings.add({ find: () => absentOpenNodes(parts), isShared: true })
  findings.add({ find: () => uselessDenials(access), isShared: true })
}

/** Earlier releases accepted such policies in silence. */
function uselessDenials({ directory }: AccessControl): readonly Finding[] {
  const policies = [...directory.records.policy.values()].filter(hasIdleDenial)
  return policies.map(({ name: subject }) => {
    const seen = `the policy "${subject}" denies a name that no project can have`
    return finding('deny-without-effect', { node: null, subject, seen })
  })
}

function hasIdleDenial(policy: Policy): boolean {
  try {
    // Only the text as it was written has rules about projects.
    return policy.written !== undefined && idleDenials(textOf(policy)).length > 0
  } catch {
    // A policy that this release cannot read takes all rights from its holders.
    return false
  }
}

function hiddenServices(access: AccessControl, { catalog }: DiscoveryParts): readonly Finding[] {
  if (!access.restrictsServices) return []
  const { name: node, services } = catalog.local.record()
  return [...new Set(services.values().map(({ name }) => name))]
    .filter((name) => !access.mayAnnounce(node, name))
    .map((subject) =>
      finding('service-not-allowed', { node, subject, seen: `${node} may not announce ${subject}` }),
    )
}

function openNodes(access: AccessControl, { membership }: DiscoveryParts): readonly Finding[] {
  if (access.status !== 'on') return []
  return membership
    .members()
    .filter((member) => member.status === 'alive' && isOlder(member))
    .map(({ name: node }) =>
      finding('access-not-enforced', { node, seen: `${node} runs a release without access control` }),
    )
}

/** A member that is alive has heard of the switch, and refuses requests until it has the rules. */
function absentOpenNodes(parts: Core): readonly Finding[] {
  if (parts.access.directory.onSince('access') === null) return []
  return unconfirmedMembers(parts, parts.client.status())
    .filter(({ isAway }) => isAway)
    .map(({ name: node }) => {
      const seen = `${node} has not confirmed that access control is on, so it may be open to everybody`
      return finding('access-unconfirmed', { node, seen })
    })
}

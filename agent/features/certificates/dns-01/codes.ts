import type { Dns01Code } from '../../../../providers/certificates/dns-01/errors.ts'
import type { FindingKind } from '../../../findings/catalog.ts'

const about = { check: 'certificates', severity: 'fail' } as const

/** Why a DNS-01 challenge fails before the CA is asked. The holder of `certificates` stores them with the order. */
export const DNS_01_CODES = {
  'dns-challenge-no-zone': {
    ...about,
    meaning: 'The TXT record that proves a name belongs into a zone that the cluster does not write.',
    remedy:
      'Add that zone to a DNS provider of the settings, or make `_acme-challenge.NAME` a CNAME to `_acme-challenge.ZONE` in a zone that the cluster writes.',
  },
  'dns-challenge-no-writer': {
    ...about,
    dependsOn: ['no-quorum'],
    meaning:
      'No node writes the TXT record that proves a name: the DNS writer is down or too old, its zone is not live, or its service fails or has no TXT records.',
    remedy:
      '`constellation dns` shows the writer and the state of its zones, and `constellation dns apply` confirms a new zone. Upgrade every node with DNS settings. A service without TXT records, such as Pi-hole, cannot do DNS-01.',
  },
  'dns-challenge-refused': {
    ...about,
    meaning: 'The DNS service refuses the TXT record that proves a name.',
    remedy:
      'Allow TXT records at `_acme-challenge` names: in BIND, add `grant KEY zonesub TXT;` to the `update-policy` of the zone and run `rndc reconfig`. `constellation dns check` tests it, and `constellation certificates renew NAME` tries again.',
  },
  'dns-challenge-hides-name': {
    ...about,
    meaning:
      'A name exists only through a wildcard that the cluster cannot copy. The TXT record could take the name off the air, so it is not written.',
    remedy:
      'Add the wildcard to `certificates.names`, so that the name needs no certificate of its own. Or give the name a record of its own, for example with the label `constellation.dns`.',
  },
  'dns-challenge-not-public': {
    ...about,
    meaning: 'The public DNS does not lead to a name, so a public CA cannot check it.',
    remedy:
      'Use a name in a registered domain with public name servers; its addresses may be private. For a name of the LAN, set `certificates.directory` and `certificates.ca_file` to a CA of your own.',
  },
  'dns-challenge-unseen': {
    ...about,
    meaning: 'The TXT record that proves a name was written, but a name server of the zone does not show it.',
    remedy:
      'If other servers have it, mend the transfers to this one (`also-notify` and `allow-transfer` in BIND), or remove its NS record. If none has it, the cluster writes only a copy for the LAN: add the public DNS provider of the zone to the settings.',
  },
  'dns-challenge-no-answer': {
    ...about,
    meaning: 'The cluster cannot ask the name servers whether they show the TXT record that proves a name.',
    remedy:
      'Let every node reach port 53 of the name servers, over UDP or TCP. If that cannot be, set `certificates.dns_wait` to the time that a new record needs, such as `60s`.',
  },
} as const satisfies Record<Dns01Code, FindingKind>

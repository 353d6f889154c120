import t from 'tap'
import { bridgeFindings } from '../../../agent/features/docker/address-findings.ts'
import { dockerFindings } from '../../../agent/features/docker/findings.ts'
import { remotePollFindings, unpolledFindings } from '../../../agent/features/traefik/findings/rules.ts'
import { diagnose } from '../../../agent/findings/diagnosis.ts'
import type { Finding } from '../../../agent/findings/finding.ts'
import {
  clockFindings,
  diskFindings,
  loadFindings,
  portFindings,
  resolverFindings,
  slowDiskFindings,
} from '../../../agent/findings/rules/host.ts'
import { memberFindings } from '../../../agent/findings/rules/members.ts'
import { loopbackFindings } from '../../../agent/findings/rules/services.ts'
import { instance } from '../../providers/traefik/fixtures.ts'
import { SETUPS } from '../../real/broken-setups/trial.ts'
import { TABLES } from '../tables.ts'
import {
  addresses,
  container,
  DISK,
  dials,
  members,
  outside,
  RESOLVERS,
  ROUTED,
  readiness,
  SEED,
  silent,
} from './situations.ts'

const WEB = instance({ address: '172.30.0.2', endpoints: [{ address: '172.30.0.2', port: 80 }] })
const IPV6 = new Map([['fd00::4', 'eth0']])
const dialledBack = (outcome: 'refused' | 'unreachable') => dials(['n1', 'n4', outcome], ['n4', 'n1', 'ok'])
const engine = (code: 'DKR_DENIED' | 'DKR_UNREACHABLE', message: string) =>
  dockerFindings('n1', { error: { code, message }, containers: [] })

/** What the rules find in each set-up, its effects included. */
const FOUND: Readonly<Record<string, readonly (readonly Finding[])[]>> = {
  'port-closed': [
    dials(['n1', 'n3', 'no_answer'], ['n2', 'n3', 'no_answer'], ['n3', 'n1', 'ok']),
    silent('n3'),
  ],
  'path-blocked': [
    dials(['n4', 'n3', 'no_answer'], ['n1', 'n3', 'ok'], ['n2', 'n3', 'older_release']),
    silent('n3'),
  ],
  'nobody-listens': [dials(['n1', 'n2', 'refused'], ['n3', 'n2', 'refused']), silent('n2')],
  'listens-on-loopback': [addresses({ advertised: '127.0.0.1' }), dialledBack('refused')],
  'bridge-address': [addresses({ advertised: '172.17.0.1' }), dialledBack('unreachable')],
  mtu: [dials(['n1', 'n4', 'large_lost'], ['n4', 'n2', 'large_lost', { via: 'eth0' }]), outside()],
  nat: [
    dials(
      ['n1', 'n3', 'unreachable', { address: '192.168.7.2:7946' }],
      ['n3', 'n1', 'ok', { seenAs: '10.0.0.4' }],
    ),
  ],
  'other-key': [dials(['n4', SEED, 'other_key']), outside()],
  'other-cluster': [dials(['n4', SEED, 'other_cluster', { clusterName: 'constellation' }]), outside()],
  'name-taken': [
    outside({
      refusal: {
        name: 'n2',
        holderAddress: '10.0.0.2:7946',
        ownAddress: '10.0.0.4:7946',
        message:
          'this node is not admitted by x: its name "n2" belongs to y at 10.0.0.2:7946. Give this node (z at 10.0.0.4:7946) another name',
      },
    }),
  ],
  'cloned-disk': [readiness({ identityInUseAt: '10.0.0.2:7946' }, { leader: null }), silent('n2', 'n3')],
  'own-cluster': [
    readiness({
      foreign: {
        reason: 'two clusters share this name and key: n4 (a) and n1, n2, n3 (b); this node stands back',
        yielding: ['n4'],
        staying: ['n1', 'n2', 'n3'],
      },
    }),
  ],
  'name-is-loopback': [
    addresses({ join: [{ host: 'n1', ips: ['127.0.1.1'] }] }),
    dials(['n4', SEED, 'refused']),
    outside(),
  ],
  'ipv6-only': [
    addresses({ interfaces: IPV6, advertised: 'fd00::4' }),
    dials(['n4', SEED, 'unreachable']),
    outside(),
  ],
  'quorum-lost': [silent('n2', 'n3'), dials(['n4', 'n2', 'refused']), readiness({}, { leader: null })],
  'two-hosts': [memberFindings(members().slice(0, 2), 2)],
  clock: [clockFindings(new Map(Object.entries({ n4: 0, n1: 420_000, n2: 420_900, n3: 419_000 })))],
  'disk-full': [diskFindings('n4', { ...DISK, freeBytes: 12e6 }), readiness({}, { leader: null })],
  'slow-disk': [slowDiskFindings('n3', 1400)],
  tmpfs: [diskFindings('n1', { ...DISK, medium: 'memory' })],
  overloaded: [loadFindings('n1', 380), slowDiskFindings('n1', 600)],
  'dns-loop': [resolverFindings('n1', { ...RESOLVERS, looping: ['127.0.0.53:53'] })],
  'dns-not-forwarded': [resolverFindings('n1', RESOLVERS)],
  'port-taken': [
    portFindings(
      'n1',
      [8500, 8600].map((port, i) => ({
        check: i === 0 ? 'http' : 'dns',
        port,
        owner: { name: 'busybox', pid: 812 },
      })),
    ),
  ],
  'docker-forbidden': [engine('DKR_DENIED', 'the engine may not be opened')],
  'no-docker': [engine('DKR_UNREACHABLE', 'the engine at /srv/docker.sock does not answer')],
  'port-on-loopback': [container(ROUTED, '127.0.0.1')],
  'no-port': [container(ROUTED, 'none')],
  'bridge-routable': [
    bridgeFindings(
      [{ ...WEB, service: { ...WEB.service, source: { kind: 'docker' } } }],
      { node: 'n2', bridges: { isHere: () => false, bridgeTo: () => 'docker0' } },
      true,
    ),
  ],
  'service-on-loopback': [
    loopbackFindings(
      [instance({ service: 'api', nodeAddress: '10.0.0.2', port: 9000 })],
      [{ host: '127.0.0.1', port: 9000 }],
    ),
  ],
  'label-misspelt': [
    container(
      { 'traefik.enable': 'true', 'traefik.http.routers.web.rul': 'Host(`a.example.com`)' },
      '0.0.0.0',
    ),
  ],
  'traefik-polls-remote': [
    remotePollFindings('n1', [{ address: '::ffff:10.0.0.3', count: 3, agoMs: 0 }], members()),
  ],
  'traefik-not-polling': [unpolledFindings(1, [120_000, 500_000])],
}

t.test('each broken set-up gives one finding, with what was seen and what to do', async (t) => {
  t.equal(Object.keys(SETUPS).length, 33)
  for (const [name, { code, says }] of Object.entries(SETUPS)) {
    const { findings } = diagnose(
      TABLES.codes,
      FOUND[name]?.flat() ?? [],
      name === 'cloned-disk' ? 'n4' : undefined,
    )
    t.same(
      findings.map((each) => each.code),
      [code],
      name,
    )
    t.match(`${findings[0]?.seen} ${findings[0]?.remedy}`, says, name)
  }
})

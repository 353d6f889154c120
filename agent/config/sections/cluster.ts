import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Given } from '../given.ts'
import { uniqueAddresses } from '../host-port.ts'
import { checkKeyFile } from '../key-file.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { dialAddress, duration, flag, integer, list, name, oneOf, oneOfNumbers, path } from '../values.ts'

const KEY_FILE_ALLOWED = 'a file made with `constellation keygen` that only this user or group can read'

/** The settings below `cluster`. */
export const CLUSTER_SETTINGS = {
  'cluster.name': {
    kind: name(),
    default: 'constellation',
    doc: 'Name of the cluster. Nodes of a cluster with another name are refused.',
    read: (config) => config.cluster.name,
  },
  'cluster.key_file': {
    kind: path(),
    default: '$CREDENTIALS_DIRECTORY/cluster-key if that file exists, else none',
    flag: '--cluster-key-file',
    doc: 'File with the cluster key. Every cluster of more than one node needs one.',
    read: (config) => config.cluster.keyFile,
  },
  'cluster.join': {
    kind: list(dialAddress()),
    default: '[]',
    flag: '--join',
    doc: 'Mesh addresses of members through which this node finds the cluster. A node with this setting never founds a cluster of its own.',
    read: (config) => config.cluster.join,
  },
  'cluster.bootstrap_expect': {
    kind: integer(0, 99),
    default: '1 without join, 0 with it',
    flag: '--bootstrap-expect',
    doc: 'How many nodes found the cluster together; 0 = this node waits for an existing cluster.',
    class: 'founding',
    read: (config) => config.cluster.bootstrapExpect,
  },
  'cluster.engine': {
    kind: oneOf(['raft', 'etcd']),
    default: 'raft',
    doc: 'The consensus backend of a new cluster. An existing one changes only with `constellation engine migrate`.',
    class: 'founding',
    read: (config) => config.cluster.engine,
  },
  'cluster.voters': {
    kind: oneOfNumbers([3, 5]),
    default: '5',
    doc: 'How many nodes vote at most. The others hold a copy, and learners take the place of voters that die.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.cluster.voters,
  },
  'cluster.lease_reads': {
    kind: flag(),
    default: 'false',
    doc: 'Whether the leader may answer default reads without asking the voters, who promise to elect nobody else for a second.',
    class: 'cluster',
    read: (config) => config.cluster.leaseReads,
  },
  'cluster.learners': {
    kind: integer(0, 256),
    default: '16',
    doc: 'How many nodes besides the voters keep the log and can replace one. Any further node is a client: it holds a copy that a member feeds.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.cluster.learners,
  },
  'cluster.dead_voter_grace': {
    kind: duration('3s', '24h'),
    default: '1m',
    doc: 'How long a voter may be silent before a learner takes its place.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.cluster.deadVoterGraceMs,
  },
  'cluster.dead_learner_grace': {
    kind: duration('10s', '8760h'),
    default: '24h',
    doc: 'How long a learner may be silent before it is removed from the Raft group.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.cluster.deadLearnerGraceMs,
  },
  'cluster.ignore_settings': {
    kind: flag(),
    default: 'false',
    doc: 'For emergencies: this node goes by its own values and not by those of the cluster, except for who votes.',
    reloadable: true,
    read: (config) => config.cluster.ignoreSettings,
  },
} satisfies Section

/** The settings below `cluster` with their defaults. */
export function clusterConfig(given: Given): Config['cluster'] {
  const get = given.reader<typeof CLUSTER_SETTINGS>()
  const joinList = uniqueAddresses(get('cluster.join') ?? [])
  const key = clusterKey(given, get('cluster.key_file'))
  let expect = get('cluster.bootstrap_expect') ?? (joinList.length > 0 ? 0 : 1)
  if (expect === 1 && joinList.length > 0) {
    given.warn(
      'cluster.bootstrap_expect',
      '1 together with join is treated as 0: a node with join never makes a cluster of its own',
    )
    expect = 0
  }
  if (key === null && expect !== 1) requireKey(given)
  return {
    name: get('cluster.name') ?? 'constellation',
    keyFile: key,
    join: joinList,
    bootstrapExpect: expect,
    engine: get('cluster.engine') ?? 'raft',
    voters: get('cluster.voters') ?? 5,
    leaseReads: get('cluster.lease_reads') ?? false,
    learners: get('cluster.learners') ?? 16,
    deadVoterGraceMs: get('cluster.dead_voter_grace') ?? 60_000,
    deadLearnerGraceMs: get('cluster.dead_learner_grace') ?? 24 * 60 * 60_000,
    ignoreSettings: get('cluster.ignore_settings') ?? false,
  }
}

function clusterKey(given: Given, named: string | undefined): string | null {
  const file = named ?? credential(given.surroundings.env.CREDENTIALS_DIRECTORY)
  try {
    if (file !== null && !given.surroundings.isKeyOptional) checkKeyFile(file)
  } catch (error) {
    const where = given.where('cluster.key_file') ?? 'CREDENTIALS_DIRECTORY'
    const what = (error as Error).message
    given.problems.push({ where, key: 'cluster.key_file', what, allowed: KEY_FILE_ALLOWED })
  }
  return file
}

function credential(folder: string | undefined): string | null {
  if (folder === undefined || folder === '') return null
  const file = join(folder, 'cluster-key')
  return existsSync(file) ? file : null
}

/** A cluster of more than one node needs a key. */
function requireKey(given: Given): void {
  if (given.isRefused('cluster.key_file') || given.surroundings.isKeyOptional) return
  given.problems.push({
    where: given.where('cluster.join') ?? given.where('cluster.bootstrap_expect'),
    key: 'cluster.key_file',
    what: 'not set, and a cluster of more than one node needs a cluster key; make one with `constellation keygen > FILE; chmod 600 FILE`, the same for every node',
    allowed: null,
  })
}

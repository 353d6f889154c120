import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Given } from '../given.ts'
import { uniqueAddresses } from '../host-port.ts'
import { checkKeyFile } from '../key-file.ts'
import { settingsOf, unset } from '../setting.ts'
import type { Config } from '../types.ts'
import { dialAddress, duration, flag, integer, list, name, oneOf, oneOfNumbers, path } from '../values.ts'

const KEY_FILE_ALLOWED = 'a file made with `constellation keygen` that only this user or group can read'

const setting = settingsOf((config) => config.cluster)
const shared = settingsOf((config) => config.cluster, { class: 'cluster', reloadable: true })

/** The settings below `cluster`. */
export const CLUSTER_SETTINGS = {
  'cluster.name': setting(
    name(),
    'constellation',
    'Name of the cluster. Nodes of a cluster with another name are refused.',
    'name',
  ),
  'cluster.key_file': setting(
    path(),
    unset('$CREDENTIALS_DIRECTORY/cluster-key if that file exists, else none'),
    'File with the cluster key. Every cluster of more than one node needs one.',
    'keyFile',
    { flag: '--cluster-key-file' },
  ),
  'cluster.join': setting(
    list(dialAddress()),
    '[]',
    'Mesh addresses of members through which this node finds the cluster. A node with this setting never founds a cluster of its own.',
    'join',
    { flag: '--join' },
  ),
  'cluster.bootstrap_expect': setting(
    integer(0, 99),
    unset('1 without join, 0 with it'),
    'How many nodes found the cluster together; 0 = this node waits for an existing cluster.',
    'bootstrapExpect',
    { class: 'founding', flag: '--bootstrap-expect' },
  ),
  'cluster.engine': setting(
    oneOf(['raft', 'etcd']),
    'raft',
    'The consensus backend of a new cluster. An existing one changes only with `constellation engine migrate`.',
    'engine',
    { class: 'founding' },
  ),
  'cluster.voters': shared(
    oneOfNumbers([3, 5]),
    '5',
    'How many nodes vote at most. The others hold a copy, and learners take the place of voters that die.',
    'voters',
  ),
  'cluster.lease_reads': setting(
    flag(),
    'false',
    'Whether the leader may answer default reads without asking the voters, who promise to elect nobody else for a second.',
    'leaseReads',
    { class: 'cluster' },
  ),
  'cluster.learners': shared(
    integer(0, 256),
    '16',
    'How many nodes besides the voters keep the log and can replace one. Any further node is a client: it holds a copy that a member feeds.',
    'learners',
  ),
  'cluster.dead_voter_grace': shared(
    duration('3s', '24h'),
    '1m',
    'How long a voter may be silent before a learner takes its place.',
    'deadVoterGraceMs',
  ),
  'cluster.dead_learner_grace': shared(
    duration('10s', '8760h'),
    '24h',
    'How long a learner may be silent before it is removed from the Raft group.',
    'deadLearnerGraceMs',
  ),
  'cluster.ignore_settings': setting(
    flag(),
    'false',
    'For emergencies: this node goes by its own values and not by those of the cluster, except for who votes.',
    'ignoreSettings',
    { reloadable: true },
  ),
}

/** The settings below `cluster` with their defaults. */
export function clusterConfig(given: Given): Config['cluster'] {
  const cluster = given.fields(CLUSTER_SETTINGS)
  const joinList = uniqueAddresses(cluster.join)
  const keyFile = clusterKey(given, cluster.keyFile)
  let expect = cluster.bootstrapExpect ?? (joinList.length > 0 ? 0 : 1)
  if (expect === 1 && joinList.length > 0) {
    given.warn(
      'cluster.bootstrap_expect',
      '1 together with join is treated as 0: a node with join never makes a cluster of its own',
    )
    expect = 0
  }
  if (keyFile === null && expect !== 1) requireKey(given)
  return { ...cluster, keyFile, join: joinList, bootstrapExpect: expect }
}

function clusterKey(given: Given, named: string | null): string | null {
  const file = named ?? credential(given.surroundings.env.CREDENTIALS_DIRECTORY)
  try {
    if (file !== null && !given.surroundings.isKeyOptional) checkKeyFile(file)
  } catch (error) {
    const where = given.where('cluster.key_file') ?? 'CREDENTIALS_DIRECTORY'
    const what = (error as Error).message
    given.problems.push({ where, key: 'cluster.key_file', what, allowed: KEY_FILE_ALLOWED, isOfFile: true })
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

import type { Bug } from './bug.ts'

/** A bug of one edit, for a scene of the `all.test.ts` in a folder of `scenes`. */
function bug(
  sentence: string,
  [file, from, to]: readonly [file: string, from: string, to: string],
  [folder, name, says]: readonly [folder: string, name: string, says: RegExp],
): Bug {
  return { sentence, edits: [{ file, from, to }], scene: [`scenes/${folder}/all.test.ts`, name], says }
}

export const BUGS: readonly Bug[] = [
  bug(
    'a folder that a user has moved is not followed',
    [
      'providers/projects/data/identity/moved.ts',
      'return [...parts, { moves: whole, notes, inPool }]',
      'return []',
    ],
    ['folders', 'an adopted folder is moved', /the project follows the move/],
  ),
  bug(
    'a service runs on while its configuration is edited',
    [
      'providers/projects/runner/update/edits.ts',
      'await stop(active.filter(({ service }) => users.includes(service)))',
      '',
    ],
    ['folders', 'edits of configuration', /a service stops before its files are compared/],
  ),
  bug(
    'a folder with a database counts as a mere checkout',
    [
      'agent/features/projects/data/checkout.ts',
      'offered.isConfiguration === true && offered.skipped.length === 0',
      'true',
    ],
    ['folders', 'after a removal, a checkout continues with the data on another', /may be the newer one/],
  ),
  bug(
    'a snapshot brings back the record from before a move',
    ['agent/cluster/snapshot/kept-projects.ts', 'applies: hasMovedSince', 'applies: () => false'],
    ['folders', 'neither a dead host', /a restore leaves a moved project alone/],
  ),
  bug(
    'a host without a working Traefik counts as an entrance',
    [
      'agent/features/load-balancer/entry.ts',
      "if (problem !== null) return { state: 'down',",
      "if (problem !== null) return null && { state: 'down',",
    ],
    ['daily', '`status` names the application', /admits that all Traefiks are stopped/],
  ),
  bug(
    'a restart of Traefik is noticed only if its counters fall',
    [
      'providers/projects/figures/requests.ts',
      'const hasRestarted = startedMs',
      'const hasRestarted = false && startedMs',
    ],
    ['daily', 'requests and errors are counted', /the figures of shop are \[\[56,12\]\]/],
  ),
  bug(
    'any answer passes for the metrics of Traefik',
    ['providers/traefik/metrics.ts', 'if (!/^traefik_/m.test(text))', 'if (false)'],
    ['daily', 'a Traefik without metrics', /shows .*the answer has no metrics/],
  ),
  bug(
    'an interrupted command reports success',
    ['agent/features/projects/cli/watching/watch.ts', 'open: 75,', 'open: 0,'],
    ['daily', 'logs are followed', /Ctrl-C ends only the watching/],
  ),
  bug(
    'every user of a host may do what leads to root',
    ['agent/http/base/local-admin.ts', 'if (isLocalAdmin(request)) return null', 'return null'],
    ['daily', 'an ordinary user', /without sudo: deploy/],
  ),
  bug(
    '`access enable` overlooks a Traefik without a token',
    [
      'agent/cli/access/poll-warning.ts',
      "(token !== 'none' || answer.needsToken === true)",
      "token !== 'none'",
    ],
    ['daily', '`access enable` warns', /it warns/],
  ),
  bug(
    'the secrets of a version are forgotten when the next one is read',
    [
      'providers/projects/runner/known-secrets.ts',
      'this.#versions.values().flatMap(',
      'this.#versions.values().drop(this.#versions.size - 1).flatMap(',
    ],
    ['daily', 'the output of checks', /no output of a check has a secret/],
  ),
  bug(
    'a second run of one identity is let in',
    [
      'discovery/mesh/handshake/proof.ts',
      'const found = await runs.admit(candidate)',
      'const found = undefined',
    ],
    ['members', 'a copy of a data_dir', /the copy is told of its original/],
  ),
  bug(
    'a guard of labels is taken from any project that defines its name',
    [
      'providers/traefik/logins/middlewares.ts',
      'if (!needsOwner && bound === undefined && rivals.length === 0) return',
      'return',
    ],
    ['daily', 'the guard of another project', /does not stand in for a late guard/],
  ),
  bug(
    'a followed source needs no confirmation for a loss',
    [
      'agent/features/projects/following/attempt.ts',
      '} = refuseLosses(decision,',
      '} = ((each) => each)(decision,',
    ],
    ['daily', 'no revision of a followed source', /loses the middleware/],
  ),
  bug(
    'a job that fills a volume runs in only one copy',
    ['providers/projects/model/job-rule.ts', 'if (other !== undefined) return', 'if (false) return'],
    ['daily', 'a migration runs once', /a later copy only fills its volume/],
  ),
  bug(
    'a short load adds a copy',
    ['providers/projects/schedule/scaling.ts', 'afterMs: 30_000', 'afterMs: 0'],
    ['daily', 'a busy copy', /the load must last/],
  ),
  bug(
    '`--on all` is done although a host waits for the user',
    ['agent/features/projects/cli/watching/goals.ts', 'if (!isWaiting) return verdict', 'return verdict'],
    ['daily', '`--on all` adopts', /n2 waits for the user/],
  ),
  bug(
    'a reboot drains the only copy of a service',
    ['agent/features/reboot/conditions.ts', '!catalog.instances(name).some(keepsServing)', 'false'],
    ['daily', 'three hosts share the reboot lock', /only the other service loses a copy/],
  ),
  bug(
    'a drill lifts the drain of an operator',
    ['agent/features/reboot/drill/keys.ts', "if (cordon.flags !== BY_DRILL) return 'cordoned'", ''],
    ['operations', 'a drill needs consent', /the drill ends with .*stays cordoned/],
  ),
  bug(
    'a host that shuts down hands nothing over',
    [
      'agent/features/reboot/shutdown/hand-over.ts',
      'this.#await(() => this.#drain(projects), signal)',
      'Promise.resolve()',
    ],
    ['standby', 'the vote of two hosts', /the host that stays can write/],
  ),
  bug(
    'the drain of a shutdown outlasts the boot',
    ['agent/features/reboot/shutdown/drain.ts', 'if (cordon?.flags === CORDON_BY_SHUTDOWN)', 'if (false)'],
    ['standby', 'all hosts power off', /no host stays drained/],
  ),
  bug(
    'a dead voter is replaced at once',
    ['consensus/members/members.ts', 'id) ? deadVoterGraceMs :', 'id) ? 5_000 :'],
    ['members', 'of four hosts', /a dead voter has its time/],
  ),
  bug(
    'no zone counts as lacking a voter',
    ['consensus/members/voters.ts', 'if (zone === null || zones.has(null)) return false', 'return false'],
    ['members', 'the voters spread', /the peers are/],
  ),
  bug(
    'a host ignores that its cluster was recovered without it',
    ['consensus/replica/participation.ts', 'this.#supersededBy = clusterId', 'return'],
    ['members', 'a cluster is recovered', /told of superseded/],
  ),
  bug(
    'a host that was cut off sends its own alarms when its cable is back',
    ['providers/notify/outbox/store.ts', 'this.#dropUnheard()\n    for', 'for'],
    ['members', 'a webhook hears', /only the end is told/],
  ),
]

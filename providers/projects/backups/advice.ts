/* The one place that tells users how to give backups another target. */

import { shellQuote } from '../../../runtime/shell-quote.ts'
import { CLUSTER_POLICY } from '../model/backups/policy.ts'
import { type Cluster, zoneOf } from '../schedule/cluster.ts'
import { deployCommandOf } from '../schedule/following.ts'
import { savedGroupsOf, upHostsOf } from './tasks.ts'

/** Advice for the user on changing a project's backup targets: what to do, and the command that does it. */
export interface BackupAdvice {
  readonly text: string
  readonly command: string
  /** True if the project's settings are in its Compose file. `text` then describes an edit of that file, and `command` deploys it. */
  readonly isDeploy: boolean
}

/** What the user should do: add a backup target on none of the hosts in `avoid`, or remove the target `remove`. */
export type TargetChange = { readonly avoid: Iterable<string> } | { readonly remove: string }

/** Tells the user how to change a project's backup targets: by a command, or in the Compose file if the project has its settings there. */
export function adviseOnTargets(policy: string, change: TargetChange, cluster: Cluster): BackupAdvice {
  const main = cluster.projects.find(({ name }) => name === policy)
  const advice = (text: string, flag: string, edit: string): BackupAdvice =>
    main?.declared === undefined
      ? { text, command: `${backupCommandOf(policy)} ${flag}`, isDeploy: false }
      : {
          text: `${text}: ${edit} \`backup:\` in the file (${main.declared.where})`,
          command: deployCommandOf(main, []),
          isDeploy: true,
        }
  if ('remove' in change)
    return advice(
      'end the backups to that target',
      `--remove ${shellQuote(change.remove)}`,
      `delete \`{ to: ${change.remove} }\` from`,
    )
  const host = targetHostOf(policy, new Set(change.avoid), cluster)
  const to = host ?? 'TARGET'
  return advice(
    `back it up to ${host === undefined ? 'a new host, S3 or SFTP' : 'another host'}`,
    `--to ${to}`,
    `add \`{ to: ${to} }\` as a list item to`,
  )
}

/** Returns the CLI command with which a user backs up a project, or the cluster itself, now. */
export function backupCommandOf(policy: string): string {
  return `sudo constellation ${policy === CLUSTER_POLICY ? 'snapshot backup' : `projects backup ${policy}`}`
}

/** Chooses a host to propose as a backup target. It is never the sole host of some of the data, and preferably has none and is in another zone. */
function targetHostOf(policy: string, avoided: ReadonlySet<string>, cluster: Cluster): string | undefined {
  const groups = savedGroupsOf(policy, cluster.projects)
  const homes = groups.flatMap((group) => group.homes.map(({ node }) => node))
  const cost = (host: string): number =>
    8 * Number(cluster.nodes.some(({ name, isCordoned }) => name === host && isCordoned)) +
    4 * Number(homes.includes(host)) +
    2 * Number(homes.some((home) => zoneOf(cluster, home) === zoneOf(cluster, host))) +
    Number(groups.some(({ standby }) => standby?.node === host))
  return upHostsOf(cluster)
    .filter(
      (host) =>
        !avoided.has(host) &&
        !groups.some((group) => group.homes.length === 1 && group.homes[0]?.node === host),
    )
    .sort((a, b) => cost(a) - cost(b))[0]
}

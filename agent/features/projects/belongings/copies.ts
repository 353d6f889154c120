import { itemsText } from '../../../../providers/projects/model/data-keys.ts'
import { addressOf, projectOf } from '../../../../providers/projects/model/groups.ts'
import { modeOf } from '../../../../providers/projects/model/mode.ts'
import { excludedOf } from '../../../../providers/projects/model/pool-contents.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { copiesOf, isOnAll, replaceHost } from '../../../../providers/projects/model/record.ts'
import { isLost, serves } from '../../../../providers/projects/schedule/cluster.ts'
import { rankNodes, whyNot } from '../../../../providers/projects/schedule/eligibility.ts'
import { standbyWithCopy } from '../../../../providers/projects/schedule/standby/choosing.ts'
import { awaitsPairTakeover } from '../../../../providers/projects/schedule/summary.ts'
import { advice, setTo, textFor } from '../../../../providers/projects/spec/remedy.ts'
import { parseTarget } from '../../../../providers/restic/target.ts'
import { ADD_HOST_STEP, type Belonging } from '../../../contract/belongings.ts'
import { lastBackupsOf } from '../forecast/facts.ts'
import type { Replacement } from './steps.ts'

/* The live data, the copies and the unsent writes that one record has on a host. */

/** Lists what a project still needs a host for that is to be replaced: its data there, or else its containers if no other host can stand in. */
export function copyBelongings(record: Project, replacement: Replacement): readonly Belonging[] {
  const { leaving, cluster } = replacement
  const { name, isAlive } = leaving
  const { hasLocalData, isSingle, pinnedHosts } = modeOf(record)
  const { move } = record
  const hosts = pinnedHosts ?? copiesOf(record).map(({ node }) => node)
  const standby = standbyWithCopy(record, cluster)
  const isCopied = standby !== null && standby !== name
  const needed = (...steps: readonly string[]): Belonging[] => [
    {
      kind: hasLocalData ? 'data' : 'copy',
      state: 'needed',
      text: `${hasLocalData ? 'the data' : 'a copy'} of "${addressOf(record)}"${record.wanted === 'stopped' ? ', which is stopped' : ''}${isCopied ? `, apart from the standby's copy on ${standby}` : ''}`,
      steps,
    },
  ]
  // Both hosts of a move under way are still needed: if the project fails to start on the new host, it goes back to the old one.
  if (move?.from === name || move?.to === name)
    return needed(waitStep(`it has arrived on ${move.to}`, record))
  if (!hosts.includes(name)) return []
  if (isOnAll(record.placement)) {
    const others = hosts.filter((host) => host !== name)
    if (others.length === 0) return needed(ADD_HOST_STEP)
    if (!hasLocalData) return []
    return needed(
      textFor(
        record,
        advice`no other copy has these data, so save what you need, and then deploy "${addressOf(record)}" with ${setTo('on', { kind: 'nodes', nodes: others })}`,
      ),
      textFor(
        record,
        advice`once ${name} is forgotten, deploy it with ${setTo('on', { kind: 'all' })} again`,
      ),
    )
  }
  if (
    pinnedHosts === null &&
    copiesOf(record).some((copy) => copy.node !== name && serves(record, copy, cluster))
  )
    return []
  if (!isAlive && standby !== null)
    return needed(
      `make sure that ${name} is off, and go on with the copy on ${standby}: \`sudo constellation projects takeover ${addressOf(record)}\``,
    )
  if (!isAlive && awaitsPairTakeover(record, cluster))
    return needed(
      `make sure that ${name} is off, and take it over: \`sudo constellation projects takeover ${addressOf(record)}\``,
    )
  const to = targetOf(record, hosts, replacement)
  if (to === undefined) return needed(ADD_HOST_STEP)
  const command = `sudo constellation projects move ${addressOf(record)} ${to}${hosts.length > 1 ? ` --from ${name}` : ''}`
  const mayStillRun =
    isSingle && record.assignments.some((each) => each.node === name && each.mayRunUnguarded)
  if (isAlive || !(hasLocalData || mayStillRun)) return needed(`move it: \`${command}\``)
  if (!hasLocalData) return needed(`make sure that ${name} is off, and move it: \`${command} --empty\``)
  const restore = `make sure that ${name} is off, and restore the newest backup: \`sudo constellation projects restore ${addressOf(record)} --on ${to}\``
  const remains = (node: string | null): boolean => node === null || (node !== name && !isLost(cluster, node))
  if (lastBackupsOf(replacement.store, cluster, record, name).some(({ node }) => remains(node)))
    return needed(restore)
  return needed(
    `no standby and no backup remains, so bring ${name} back, or put your own copy of the data on ${to} and then run \`${command} --existing\``,
    ...(targetHostsOf(record, replacement).some(remains)
      ? [`if a target has backups all the same, on a mounted share or from an earlier cluster, ${restore}`]
      : []),
  )
}

/** Lists the volumes and folders on a host to be replaced that are excluded from replication, so that neither the standby nor a backup has them. */
export function excludedBelongings(
  record: Project,
  { leaving: { name, isAlive } }: Replacement,
): readonly Belonging[] {
  const items = excludedOf(record).filter(({ node }) => node === name)
  if (items.length === 0) return []
  const steps = isAlive
    ? [
        textFor(
          record,
          advice`while the project is on ${name}, deploy it with ${setTo('standby', false)}, and then once more, which ends the exclusion`,
        ),
        'then a move takes these files along, and you can add the standby again',
      ]
    : [
        `start ${name} again to read them, or put your own copy on the project's host and deploy again once ${name} is forgotten`,
      ]
  const text = `${itemsText(items)} of "${addressOf(record)}", which its standby and its backups omit`
  return [{ kind: 'data', state: isAlive ? 'needed' : 'optional', text, steps }]
}

/** Lists the btrfs snapshots on a host to be replaced that hold writes which it had not sent to the standby before a takeover. */
export function unsentWrites(
  record: Project,
  { leaving: { name, isAlive }, cluster }: Replacement,
): readonly Belonging[] {
  const command = `sudo constellation projects snapshots ${addressOf(record)}`
  return (cluster.poolsOf(record.name).get(name)?.unsent ?? []).map((id) => ({
    kind: 'unsent-writes',
    state: isAlive ? 'needed' : 'optional',
    text: `writes of "${addressOf(record)}" that it had not sent before a takeover`,
    steps: isAlive
      ? [
          `copy what you need from the folder that this shows: \`${command}\``,
          `then delete them: \`${command} --delete ${id}\``,
        ]
      : [`start ${name} again to read them`],
  }))
}

/** Returns the instruction that tells the user to wait for something that the cluster does by itself. */
export function waitStep(until: string, record: Project): string {
  return `wait until ${until}: \`sudo constellation projects ${projectOf(record)}\``
}

/** Chooses a new host for a project whose host is being replaced. It avoids the hosts with its backups or standby, which would then have to move too. */
function targetOf(record: Project, hosts: readonly string[], replacement: Replacement): string | undefined {
  const { leaving, cluster } = replacement
  const able = cluster.nodes
    .map(({ name }) => name)
    .filter(
      (name) =>
        !hosts.includes(name) && whyNot(replaceHost(record, leaving.name, name), name, cluster) === null,
    )
  const backups = targetHostsOf(record, replacement)
  const cost = (name: string): number =>
    2 * Number(backups.includes(name)) + Number(name === record.standby?.node)
  return rankNodes(record, able, cluster).toSorted((a, b) => cost(a) - cost(b))[0]
}

/** Returns the host of each backup target; null for a target that names none. */
function targetHostsOf(record: Project, { store }: Replacement): readonly (string | null)[] {
  return (store.backups.values.get(projectOf(record))?.targets ?? []).map(
    ({ address }) => parseTarget(address).node,
  )
}

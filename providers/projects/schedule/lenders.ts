import { awaitedItems, othersIn, sharedOn } from '../data/account/sharing.ts'
import { addressOf } from '../groups/records.ts'
import { isPooled } from '../pooled.ts'
import type { Project } from '../project.ts'
import { type Cluster, statusOf } from './cluster.ts'
import { refused } from './placement-change.ts'

/**
 * Refuses to end the records of a project while another project cannot reach what it mounts of their pools. Only these records make that
 * project wait, so it would start without the data. A holder that is up decides for itself (`removalRefusal`).
 * @throws ProjectError `PRJ_REFUSED`
 */
export function requireNoBorrower(groups: readonly Project[], cluster: Cluster): void {
  const others = cluster.projects.filter(({ name }) => !groups.some((each) => each.name === name))
  for (const lender of groups) {
    const absent = isPooled(lender) ? lender.homes.filter(({ node }) => statusOf(cluster, node) !== 'up') : []
    const item = [
      ...awaitedItems(lender, others),
      ...absent.flatMap(({ node }) => sharedOn(lender, node, others)),
    ].find(({ node }) => statusOf(cluster, node) !== 'gone')
    if (item === undefined) continue
    throw refused(
      `"${othersIn([item], others)}" on ${item.node} mounts data of "${addressOf(lender)}", and would next start without them. ` +
        'First deploy that project without the mount, restore it, or remove it',
    )
  }
}

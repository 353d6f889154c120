import type { Test } from 'tap'
import { choicesFor, presentKeysOf, savedSplitOf } from '../../../../../providers/projects/backups/groups.ts'
import { savedGroupsOf } from '../../../../../providers/projects/backups/tasks.ts'
import { versionOf } from '../../../../../providers/projects/model/record.ts'
import { splitSite } from '../groups/site.ts'
import { clusterWithTargets } from './cluster-with-targets.ts'

export const TARGET = { address: 'n3', password: 'right' }

/** A split project with the real scheduler and the real operations on backups. */
export async function splitSiteWithTarget(t: Test, repositories?: Parameters<typeof clusterWithTargets>[1]) {
  const site = await splitSite(t)
  const cluster = await clusterWithTargets(t, repositories, site)
  const { store } = cluster
  /** Has the hosts of the restores answer until nothing changes, and returns what each group was told to run, in order. */
  const finish = async ({ slow = '', failing = '', unhealthy = /never/ } = {}): Promise<string[]> => {
    const steps: string[] = []
    for (const state of ['checked', 'equal']) {
      for (const record of site.groups()) {
        const { name, move } = record
        if (!move?.backup || (name === slow && state === 'equal')) continue
        const data = versionOf(record, move.backup.version).shape.data
        const places = Object.fromEntries(data.map(({ key }) => [key, { volume: move.backup.id }]))
        const report =
          name === failing && state === 'equal'
            ? { state: 'failed', text: 'the disk is full' }
            : { state, text: '' }
        await site.write(store.prefixes.moves + name, { id: move.id, places, ...report })
      }
      steps.push(...(await site.settle(unhealthy)))
    }
    return steps.map((step) => step.replace(/ n\d/, ''))
  }
  return {
    ...{ ...site, ...cluster, finish },
    restore: (order = {}) => cluster.restore('shop', { by: 'ann', from: TARGET, ...order }, {}),
    /** The volumes in use. One that was restored is named after its backup. */
    volumes: () =>
      site
        .groups()
        .flatMap(({ homes }) =>
          homes.flatMap(({ places }) => Object.values(places).map(({ volume }) => volume)),
        ),
    async backUp(records = savedGroupsOf('shop', site.groups()), more = {}): Promise<void> {
      const policy = store.backups.values.get('shop') ?? { dumps: [], excludes: [] }
      for (const record of records) {
        const { node } = record.homes.at(-1)
        await cluster.backUp(record, {
          ...choicesFor(record, site.groups(), policy),
          node,
          items: presentKeysOf(record).map((key) => ({ key, path: key })),
          split: savedSplitOf(record, site.groups(), node, 'linux/amd64'),
          ...more,
        })
      }
    },
  }
}

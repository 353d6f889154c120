import { selectorOf } from '../../model/data-keys.ts'
import { excludedOf } from '../../model/pool-contents.ts'
import type { Project } from '../../model/project.ts'
import { liveVersions } from '../../model/record.ts'
import type { ValuesIn } from './reader.ts'
import type { DEPLOY_SETTINGS, SERVICE_SETTINGS } from './table.ts'

/** The values of the settings that each group of a project has for itself. */
export type GroupSettings = Pick<
  ValuesIn<typeof DEPLOY_SETTINGS>,
  keyof typeof SERVICE_SETTINGS | 'standbyInclude' | 'standbyExclude' | 'takeover' | 'confirmWrites'
>

/** Returns the settings of one record as they are when its rollout has ended. */
export function settingsOfGroup(record: Project): GroupSettings {
  const { on, copies, cpu, isOnce, failsBack, address } = record.rollout?.placementAfter ?? record.placement
  const standby = record.standby?.isWanted ? record.standby : undefined
  const data = liveVersions(record).at(-1)?.shape.data ?? []
  return {
    on,
    copies: on.kind === 'all' ? undefined : copies,
    cpu: cpu ?? undefined,
    once: isOnce,
    failback: failsBack,
    address,
    standby: standby !== undefined && ((standby.isChosen && standby.node) || true),
    // The record also keeps the paths that only earlier versions have mounted.
    standbyInclude: standby?.includes.filter((each) => data.some(({ key }) => selectorOf(key) === each)),
    standbyExclude: standby && excludedOf(record).map(({ key }) => selectorOf(key)),
    takeover: standby?.takeover,
    confirmWrites: standby && standby.writes !== undefined,
  }
}

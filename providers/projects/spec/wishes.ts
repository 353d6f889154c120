import type { Placement } from '../model/project.ts'
import type { LoadedProject } from './load.ts'
import type { Remarks } from './remark.ts'
import { declaredServices } from './settings/declared.ts'

/** What a user asks for the group of one service. Omitted fields keep their values. */
export interface ServiceWish extends Partial<Placement> {
  /** Whether the group has a standby, or the host for that. */
  readonly standby?: boolean | string
}

/** By the name of the service. */
export type ServiceWishes = Readonly<Record<string, ServiceWish>>

/** Returns what `x-constellation.services` asks for, without the places in the files. */
export function declaredWishes(loaded: LoadedProject, remarks: Remarks): ServiceWishes {
  return Object.fromEntries(
    Object.entries(declaredServices(loaded, remarks)).map(
      ([name, { on, copies, cpu, once, failback, standby }]) => [
        name,
        {
          ...(on && { on: on.value }),
          ...(copies && { copies: copies.value }),
          ...(cpu && { cpu: cpu.value }),
          ...(once && { isOnce: once.value }),
          ...(failback && { failsBack: failback.value }),
          ...(standby && { standby: standby.value }),
        },
      ],
    ),
  )
}

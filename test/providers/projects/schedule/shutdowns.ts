import { UNTIL_MS } from '../../../../agent/features/reboot/shutdown/hand-over.ts'
import { SHUTDOWN_META } from '../../../../discovery/membership/shutdown.ts'
import { isHandedOver } from '../../../../providers/projects/schedule/shutdown.ts'
import type { Model } from './model.ts'

/** Shuts down those of these hosts that are up, at the same time. Returns the seconds until they were off. */
export function shutDown(model: Model, names: readonly string[]): number {
  const begunMs = model.nowMs
  const going = model.hosts.filter(({ name, condition }) => names.includes(name) && condition === 'up')
  const before = going.map(({ name, meta, isCordoned }) => ({ name, meta, isCordoned }))
  const waits = (): boolean =>
    going.some(({ name }) => model.project !== null && isHandedOver(model.project, name, model.cluster))
  for (const host of going) host.meta = { ...host.meta, [SHUTDOWN_META]: 'busy' }
  model.pass(UNTIL_MS.listening / 1000)
  for (const host of going) host.isCordoned = true
  model.until(() => !waits() || model.nowMs - begunMs >= UNTIL_MS.moves)
  for (const { name, ...fields } of before) Object.assign(model.set(name, 'off').host(name), fields)
  return (model.nowMs - begunMs) / 1000
}

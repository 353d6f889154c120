import { Type } from 'typebox'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import type { Host } from '../../../contract/host.ts'
import type { RebootConditions } from '../conditions.ts'
import { drillIn } from './keys.ts'
import type { OwnDrills } from './own-drills.ts'
import { addDrillRoutes } from './routes.ts'

const ownModule = onFirstUse<typeof import('./own-drills.ts')>(import.meta, './own-drills.ts')
const relayModule = onFirstUse<typeof import('./relay.ts')>(import.meta, './relay.ts')

const REPORT = 'drill'
const NoticeSchema = Type.Object(
  { node: Type.String(), from: Type.String(), since: Type.String(), seconds: Type.Integer() },
  { description: 'The drill that is on' },
)

/** Lets this node take the commands of drills, and run the drill of another host. */
export function setUpDrills(host: Host, conditions: RebootConditions): void {
  let own: OwnDrills | undefined
  host.reports.offer(REPORT, (question) => {
    own ??= new (ownModule().OwnDrills)(host, conditions)
    return own.answer(question)
  })
  addDrillRoutes(host.routes, () => new (relayModule().DrillRelay)(host, REPORT))
  host.status.add({
    name: 'drill',
    schema: NoticeSchema,
    read: async () => drillIn((await host.client.read('stale')).view),
  })
  host.run('drills', { start: async () => {}, stop: async () => own?.stop() }, { handsOver: true })
}

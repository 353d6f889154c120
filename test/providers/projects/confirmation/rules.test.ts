import t from 'tap'
import { isGated } from '../../../../providers/projects/confirmation/rules.ts'
import type { PooledProject } from '../../../../providers/projects/model/pooled.ts'
import { StandbyModel } from '../schedule/standby/model.ts'

t.test('only a ready report on the present assignment shows that all containers have the gate', async (t) => {
  const model = new StandbyModel().deploy('good', { isWanted: true, confirmsWrites: true }).pass(25)
  const gated = (): boolean => isGated(model.record as PooledProject, model.cluster)
  t.ok(gated())
  model.deploy('good', { confirmsWrites: false }).deploy('good', { confirmsWrites: true })
  t.same([gated(), model.record.standby?.writes], [false, 'alone'], 'off and on again at once')
  t.ok(model.reaches(gated, 10))
  model.holder.fault = 'sick'
  model.pass(1)
  t.notOk(gated(), 'a crash in the middle of an update is reported as sick')
})

import { once } from 'node:events'
import t from 'tap'
import { withinRoom } from '../../../../providers/sources/origins/within-room.ts'

t.test('a fetch ends with the error of the disk when the room runs out', async (t) => {
  let looks = 0
  const demandRoom = async () => {
    if (++looks === 3) throw new Error('no room')
  }
  const endless = async ({ signal }) => {
    await once(signal, 'abort')
    throw new Error('cancelled')
  }
  const job = { signal: new AbortController().signal } as never
  await t.rejects(withinRoom(endless, { demandRoom })(job), /no room/)
  await t.rejects(withinRoom(() => Promise.reject(new Error('its own')), { demandRoom })(job), /its own/)
  t.equal(looks, 3)
})

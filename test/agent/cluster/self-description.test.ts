import t from 'tap'
import { SelfDescription } from '../../../agent/cluster/self-description.ts'
import { META_BYTES_MAX } from '../../../discovery/membership/wire.ts'
import { loadConfig } from '../tables.ts'

t.test('a list gives way entry by entry before the other optional fields', async (t) => {
  const config = loadConfig({ file: null, flags: {}, env: {}, hostname: 'n1' })
  const self = new SelfDescription(config, { ring: { ring: null } })
  const membership = { setMeta() {} }
  const meta = () => self.meta({ clusterId: null })
  self.set(membership, { nets: '10.0.0.1/24,10.0.1.1/24' }, 'list')
  self.set(membership, { shutdown: 'busy' }, true)
  self.set(membership, { filler: '' })
  const room = META_BYTES_MAX - JSON.stringify(meta()).length
  const exceededBy = (bytes: number) => {
    self.set(membership, { filler: 'x'.repeat(room + bytes) })
    return [meta().nets, meta().shutdown]
  }
  t.strictSame([1, 13, 34, 0].map(exceededBy), [
    ['10.0.0.1/24', 'busy'],
    [undefined, 'busy'],
    [undefined, undefined],
    ['10.0.0.1/24,10.0.1.1/24', 'busy'],
  ])
})

import t from 'tap'
import { readCheck, readService } from '../../../discovery/catalog/shapes.ts'
import { maintenanceCheck, SET_ASIDE } from '../../../discovery/health/maintenance.ts'
import { service } from './fixtures.ts'

t.test('a check is set aside by its field, or by the notes of an older agent', async (t) => {
  t.equal(readCheck(maintenanceCheck('web', SET_ASIDE)).isSetAside, true)
  t.equal(readCheck({ ...maintenanceCheck('web', 'reworded'), isSetAside: true }).isSetAside, true)
  t.equal(readCheck(maintenanceCheck('web', 'by hand')).isSetAside, undefined)
})

t.test('a closed port keeps its fields, or gets them from the problem of an older agent', async (t) => {
  const base = { name: '80/tcp', protocol: 'tcp', containerPort: 80, address: '', port: 0 }
  const read = (endpoint: object) => readService({ ...service('web'), endpoints: [endpoint] }).endpoints[0]
  for (const [problem, fields] of [
    ['port 80/tcp is not published: publish it', { isUnpublished: true }],
    [
      'port 80/tcp is published on ::1:81, which is for its own host only',
      { loopback: { host: '::1', port: 81 } },
    ],
    ['port 80/tcp cannot be reached: it has no network', {}],
  ] as const) {
    t.strictSame(read({ ...base, problem }), { ...base, problem, ...fields })
    const reworded = { ...base, problem: 'it is closed', ...fields }
    t.strictSame(read(reworded), reworded)
  }
})

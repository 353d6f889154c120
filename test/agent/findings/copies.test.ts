import t from 'tap'
import { diagnose } from '../../../agent/findings/diagnosis.ts'
import { type Finding, finding } from '../../../agent/findings/finding.ts'
import { instance } from '../../providers/traefik/fixtures.ts'
import { TABLES } from '../tables.ts'
import { checked, silent } from './situations.ts'

const down = (...nodes: string[]) => nodes.map((node) => instance({ node, status: 'critical' }))
const ids = (found: readonly Finding[]) => diagnose(TABLES.codes, found).findings.map(({ id }) => id)

t.test('one dead service is one finding', async (t) => {
  const { findings, hidden } = diagnose(TABLES.codes, checked(down('n1', 'n2', 'n3'), 'refused'))
  t.match(findings, [
    {
      id: 'check-failing::web',
      severity: 'fail',
      node: null,
      service: 'web',
      summary: '"web" is down on n1, n2 and n3',
      seen: /^"web" is down on n1, n2 and n3: \w+: refused$/,
    },
  ])
  t.same(
    hidden.map(({ id, cause }) => [id, cause]),
    ['n1', 'n2', 'n3'].map((node) => [`check-failing:${node}:alive`, 'check-failing::web']),
    'the copies are still wrong, so nobody hears that they were repaired',
  )
  t.same(diagnose(TABLES.codes, findings).findings, findings, 'doctor diagnoses the answer once more')
})

t.test('the same mistake in each copy is one finding', async (t) => {
  const closed = (node: string, service: string) =>
    finding('port-on-loopback', { node, service, subject: service, seen: 'x', remedy: `Use ${node}.` })
  const { findings } = diagnose(TABLES.codes, [closed('n1', 'web'), closed('n2', 'web'), closed('n2', 'db')])
  t.match(findings, [
    { id: 'port-on-loopback::web', remedy: TABLES.codes.get('port-on-loopback')?.remedy },
    { id: 'port-on-loopback:n2:db', remedy: 'Use n2.' },
  ])
})

t.test('copies stay apart while the service works, or if their causes differ', async (t) => {
  t.same(ids(checked([...down('n1', 'n2'), instance({ node: 'n3' })], 'x')), [
    'check-failing:n1:alive',
    'check-failing:n2:alive',
  ])
  t.same(ids([...checked(down('n1', 'n2'), 'x'), ...silent('n2')]), [
    'check-failing:n1:alive',
    'host-failed:n2',
  ])
})

import t from 'tap'
import { workUnderWay } from '../../../../agent/features/projects/drill/view.ts'
import type { DrillReport } from '../../../../agent/features/reboot/drill/answers.ts'
import { isHistory } from '../../../../agent/features/reboot/drill/drilled-host.ts'
import { intervalMsOf, Tally } from '../../../../agent/features/reboot/drill/probes.ts'
import { placesOf } from '../../../../agent/features/reboot/drill/targets.ts'
import { reportLines, verdictOf } from '../../../../agent/features/reboot/drill/text.ts'
import { backupQueueOf } from '../../../../providers/projects/model/backups/policy.ts'
import { beginDueRun, NO_HISTORY } from '../../../../providers/projects/model/job-history.ts'
import { NEW_QUEUE, withRunBegun } from '../../../../providers/schedules/queue.ts'
import { content, Model } from '../../../providers/projects/schedule/model.ts'

t.test('a route is probed only with a request that its rule matches', async (t) => {
  const cases = {
    'Host(`a`) || Host(`B`)': ['a/', 'b/'],
    'Host(`a`) && (PathPrefix(`/api`) || Path(`/b`))': ['a/api'],
    '(Host(`a`) && Path(`/x`)) || (Host(`b`) && Path(`/y`))': ['a/x', 'b/y'],
    'Host(`a`) && !PathPrefix(`/admin`) && Method(`GET`)': ['a/'],
    'PathPrefix(`/api`)': ['any/api'],
    'Host(`a`) && Method(`POST`)': [],
    'Host(`a`) && Header(`x`, `y`)': [],
    'HostRegexp(`.+`)': [],
    'Host(`a b`)': [],
    'Host(': [],
  }
  for (const [rule, places] of Object.entries(cases)) t.strictSame(placesOf(rule, 'any'), places, rule)
})

t.test('many routes share 25 requests a second', async (t) => {
  const routes = (count: number) => Array(count).fill({ whyNotProbed: null })
  t.strictSame([intervalMsOf(routes(1)), intervalMsOf(routes(250))], [500, 10_000])
})

t.test('a gap lasts from a failed request to the next good one', async (t) => {
  const tally = new Tally()
  for (const [at, fault] of [null, 'a', 'b', 'c', null, 'd'].entries()) tally.add(at * 500, fault)
  t.strictSame(tally.figures, { requests: 6, failures: 4, longestGapMs: 1500, lastFailure: 'd' })
  t.notOk(tally.isDown)
  tally.add(9000, 'e')
  t.strictSame([tally.isDown, tally.figures.longestGapMs], [true, 6500])
})

t.test('a past rollback or takeover does not stand in the way, unless nothing runs', async (t) => {
  const catalog = { instances: () => [] }
  t.ok(isHistory({ code: 'project-version-failed', severity: 'warn' }, catalog))
  t.notOk(isHistory({ code: 'project-version-failed', severity: 'fail' }, catalog))
  t.ok(isHistory({ code: 'project-unsent-writes', severity: 'warn' }, catalog))
  t.notOk(isHistory({ code: 'project-standby-lagging', severity: 'warn' }, catalog))
})

t.test('the way back names the host that has taken the copy', async (t) => {
  const moved = [{ name: 'web', hosts: ['n1', 'n3'], newHosts: ['n3'], failsBack: false }]
  const report = { interruption: null, host: 'in-service', routes: [], dependents: [], moved }
  t.match(reportLines('n2', report, []).join(), 'projects move web n2 --from n3`')
})

t.test('a host that the quorum needs does not pass', async (t) => {
  const report: DrillReport = {
    interruption: null,
    host: 'in-service',
    intervalMs: 500,
    routes: [],
    dependents: [],
    moved: [],
  }
  t.equal(verdictOf(report, [{ kind: 'quorum', outcome: 'holds', text: '' }]), 'passed')
  t.equal(verdictOf(report, [{ kind: 'quorum', outcome: 'down', text: '' }]), 'depends')
})

t.test(
  'rollouts and moves always stand in the way, jobs and backups only if their project would move',
  async (t) => {
    const model = new Model().deploy(content('a'))
    const { name } = model.record
    const run = { id: 'a', node: 'n1', version: 1, tasks: [], startedMs: 1, text: '' }
    const history = beginDueRun({ ...NO_HISTORY, times: { cron: '* * * * *', timeZone: 'UTC' } }, run, 1)
    const work = {
      runs: {
        values: new Map([
          [`${name}/mail`, history],
          [`${name}/idle`, NO_HISTORY],
        ]),
      },
      queues: { values: new Map([[backupQueueOf(name), withRunBegun(NEW_QUEUE, run)]]) },
    }
    t.match(workUnderWay('n2', model.cluster, work), [/is rolling out version 1/])
    const versions = model.record.versions.map((each) => ({
      ...each,
      shape: { ...each.shape, isolation: 'verification' },
    }))
    const verifying = { ...model.cluster, projects: [{ ...model.record, versions }] }
    t.match(workUnderWay('n2', verifying, work), [/^a backup is being verified in/])
    t.strictSame(workUnderWay('n2', model.pass(20).cluster, work), [])
    t.match(workUnderWay('n1', model.cluster, work), [/job .*mail" is running/, /a backup of/])
    model.host('n1').isCordoned = true
    model.until(() => model.record.assignments.some(({ role }) => role === 'leaving'))
    t.match(workUnderWay('n3', model.cluster, work), [/is moving/])
    const pinned = new Model().deploy(content('a'), { placement: { on: { kind: 'nodes', nodes: ['n1'] } } })
    t.strictSame(workUnderWay('n1', pinned.pass(20).cluster, work), [])
  },
)

import t from 'tap'
import { guardFindings } from '../../../agent/features/docker/guard/part.ts'
import { jobOf, ownUnit } from '../../../agent/process/stop-kind.ts'

t.test('the unit of the process and its job are found', async (t) => {
  t.equal(ownUnit('0::/system.slice/constellation.service\n'), 'constellation.service')
  t.equal(ownUnit('2:cpu:/\n1:name=systemd:/system.slice/c@2.service\n0::/\n'), 'c@2.service')
  t.equal(ownUnit('0::/user.slice/user@1000.service/app.slice/terminal.scope\n'), null)
  const jobs = ' 98 docker.service        stop    waiting\n101 constellation.service restart running'
  t.same([jobOf('constellation.service', jobs), jobOf('docker.service', jobs)], ['restart', 'stop'])
  t.equal(jobOf('constellation.service', 'No jobs running.'), null)
})

t.test('a missing guard is a warning for run-once, and a failure for projects', async (t) => {
  t.same(guardFindings('n1', null, true), [])
  t.match(guardFindings('n1', 'no', false), [
    { code: 'guard-missing', severity: 'warn', seen: /run-once copy.*: no$/ },
  ])
  t.match(guardFindings('n1', 'no', true), [{ severity: 'fail', seen: /cannot start here: no$/ }])
})

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { killContainers, livingContainers, processesOf } from '../../../runtime/container-groups.ts'

const [A, B, C] = ['a', 'b', 'c'].map((digit) => digit.repeat(64))

t.test('on version 2 it finds the groups of both drivers, and kills only those that are named', async (t) => {
  const group = (populated: number) => ({ 'cgroup.events': `populated ${populated}\n`, 'cgroup.kill': '' })
  const root = t.testdir({
    'cgroup.controllers': '',
    'a.slice': { [`docker-${A}.scope`]: group(1) },
    docker: { [B]: group(1), [C]: group(0) },
  })
  t.same([...livingContainers(root)].sort(), [A, B])
  killContainers(root, [A])
  t.same(
    [`a.slice/docker-${A}.scope`, `docker/${B}`].map((each) =>
      readFileSync(join(root, each, 'cgroup.kill'), 'utf8'),
    ),
    ['1', ''],
  )
})

t.test('on version 1 it kills each process, also in a group below, and thaws it', async (t) => {
  const child = spawn('sleep', ['60'])
  const inner = { tasks: `${child.pid}\n`, 'cgroup.procs': `${child.pid}\n`, 'freezer.state': 'FROZEN' }
  const root = t.testdir({ freezer: { docker: { [A]: { tasks: '', inner }, [B]: { tasks: '' } } } })
  t.same([[...livingContainers(root)], processesOf(root, [A, B])], [[A], [{ id: A, pid: child.pid }]])
  killContainers(root, [A])
  t.same(await once(child, 'exit'), [null, 'SIGKILL'])
  t.equal(readFileSync(join(root, 'freezer/docker', A, 'inner/freezer.state'), 'utf8'), 'THAWED')
})

t.test('a group that cannot be read does not count as empty', async (t) => {
  t.throws(() => livingContainers(t.testdir({ unified: { [A]: { 'cgroup.events': {} } } })), {
    code: 'EISDIR',
  })
})

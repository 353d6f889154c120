import { rmSync, writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { runCli } from '../cli.ts'

/** SIGHUP reads `config` again, the file of the agent, which sets the level `info`. */
export async function reload(t: Test, agent: AgentProcess, config: string): Promise<void> {
  const write = (level: string, more = ''): void => writeFileSync(config, `log: { level: ${level} }\n${more}`)
  const reloads = () => agent.log().filter(({ changed }) => Array.isArray(changed) && changed.length > 0)
  const failures = () => agent.log().filter(({ level, signal }) => level === 50 && signal === 'SIGHUP')

  write('debug')
  agent.signal('SIGHUP')
  await until(() => reloads()[0], { why: 'the change is reported' })
  t.match(reloads()[0], { changed: ['log.level'] })
  // The mesh has a logger of its own, and logs such a connection at this level.
  connect({ host: '127.0.0.1', port: agent.ports.mesh }, function (this: Socket) {
    this.end('junk')
  })
  await until(() => agent.log().some(({ level, part }) => level === 20 && part === 'mesh'), {
    why: 'lines of level debug come',
  })

  write('info', 'nod: {}\n')
  const pid = agent.pid
  agent.signal('SIGHUP')
  await until(() => failures()[0], { why: 'the broken file is reported' })
  const [line, ...more] = failures()
  t.strictSame(more, [], 'one line')
  t.match(line?.msg, /agent\.yaml:2: nod: unknown key; did you mean "node"\?/)
  t.comment(line?.msg ?? '')
  t.equal(agent.pid, pid, 'it runs on')
  t.equal(await agent.put('still', 'here'), true)
  t.equal((await agent.ask('/readyz')).status, 200)

  rmSync(config)
  agent.signal('SIGHUP')
  const missing = await until(() => failures()[1], { why: 'the missing file is reported' })
  t.match(missing.msg, /no such file/)

  const named = () => agent.ask('/readyz', { headers: { host: 'agent.example.com' } })
  t.equal((await named()).status, 403)
  write('info', 'http: { listen: "127.0.0.1:1", hosts: [agent.example.com] }\nnode: { priority: 7 }\n')
  agent.signal('SIGHUP')
  await until(() => reloads()[1], { why: 'the good file is taken' })
  t.equal(await agent.put('after', 'reload'), true)
  t.equal((await named()).status, 200)

  write('loud', 'nod: {}\n')
  t.match(await runCli(agent, ['reload']), {
    code: 78,
    out: '',
    err: /^(\S+agent\.yaml:\d: .*\n){2}.*not reloaded/,
  })
  write('info', 'http: { hosts: [agent.example.com] }\nnode: { priority: 8 }\nchecks: { scripts: on }\n')
  t.match(await runCli(agent, ['reload']), {
    code: 0,
    out: 'reloaded: node.priority\nneeds a restart: checks.scripts\n',
  })
  t.match(await agent.stop(), { code: 0 })
}

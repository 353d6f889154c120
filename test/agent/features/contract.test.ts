import { dirname, join } from 'node:path'
import t from 'tap'
import { schemaOf } from '../../../agent/config/schema.ts'
import { tablesOf } from '../../../agent/contract/tables.ts'
import { FEATURES } from '../../../agent/features/all.ts'
import { NOTIFY } from '../../../agent/features/notify/feature.ts'
import { ROOT } from '../../docs/pages.ts'
import { until } from '../../until.ts'
import { inProcess } from '../cli/run.ts'
import { type LocalNode, localCluster } from '../local-cluster.ts'
import { writeExample } from './example.ts'

const get = (node: LocalNode, path: string) => fetch(`http://${node.address}${path}`)
const json = async (node: LocalNode, ...args: string[]) => JSON.parse((await node.run(...args, '--json')).out)

t.test('the feature of CONTRIBUTING.md works with one entry in the list', async (t) => {
  const root = t.testdir()
  writeExample(root, (code, path) =>
    code.replace(/'(\.\.\/[^']+)'/g, (_, target) => `'${join(ROOT, dirname(path), target)}'`),
  )
  const { PULSE } = await import(join(root, 'agent/features/pulse/feature.ts'))
  const settings = { pulse: { every: '50ms' } }
  const { a, b, c, folder } = await localCluster(t, ['a', 'b', 'c'], settings, [...FEATURES, PULSE])
  const pulse = async (node: LocalNode) => (await node.run('pulse')).out.trim()
  const goesOn = async (node: LocalNode) => {
    const since = new Date().toISOString()
    await until(async () => (await pulse(node)) > since)
  }
  for (const node of [a, b, c]) await goesOn(node)
  t.match((await a.run('help', '--all')).out, /Inspect:\n(.+\n)+ {2}pulse +Show the last pulse\n\nServices:/)
  t.match((await a.run('doctor', 'no-pulse')).out, 'There is no pulse yet.')
  t.match((await a.run('config', 'show')).out, /pulse\.every +\S+a\.yaml:1 +50ms/)

  const key = '/v1/kv/constellation/feature-state/pulse/last'
  await t.rejects(a.put(key), /holds the state of features/)
  t.strictSame(await (await get(a, '/v1/kv/?keys')).json(), [], 'its key is not among those of users')

  const { holder } = (await json(a, 'leases')).find(({ name }) => name === 'pulse')
  const [other] = [a, b, c].filter((node) => node.config.node.name !== holder)
  await { a, b, c }[holder].stop()
  await goesOn(other)

  const file = join(folder, 'backup.snap')
  t.equal((await other.run('snapshot', 'save', file)).code, 0)
  const { fresh } = await localCluster(t, ['fresh'])
  t.match((await fresh.run('snapshot', 'restore', file)).out, /features +restored +1 key/)
  t.match(await (await get(fresh, `${key}?raw`)).text(), /^\d{4}-.*Z$/)
})

t.test('an agent without any feature serves keys, and offers nothing of them', async (t) => {
  const { a } = await localCluster(t, ['a'], {}, [])
  t.equal((await a.run('kv', 'put', 'k', 'v')).code, 0)
  t.strictSame(await json(a, 'leases'), [])
  t.notMatch((await a.run('doctor')).out, /traefik|entry|zones|not-examined/)
  for (const name of ['docker', 'traefik', 'dns', 'reboot', 'notify']) {
    t.match(await a.run(name), { code: 64, err: 'unknown command' }, name)
    t.equal((await get(a, `/api/v1/${name}`)).status, 404, name)
  }
  await t.rejects(localCluster(t, ['b'], { notify: { after: '1s' } }, []), /notify: unknown key/)
})

t.test('two features cannot have the same code or setting', async (t) => {
  t.throws(() => tablesOf([NOTIFY, NOTIFY]), /the code receiver-failing is defined twice/)
  const twin = { settings: NOTIFY.settings }
  t.throws(() => schemaOf(tablesOf([NOTIFY, twin])), /the setting notify.after is defined twice/)
})

t.test('the help has one line for each command, and the first steps first', async (t) => {
  const [, list = ''] = /(Get started:.*)/s.exec((await inProcess('help', '--all')).out) ?? []
  const lines = list.split('\n').filter((line) => !/^(\S.*:)?$/.test(line))
  t.match(lines.slice(0, 3), [/^ {2}init /, /^ {2}join /, /^ {2}status /])
  t.strictSame(
    lines.filter((line) => !/^ {2}[a-z-]+ +[A-Z].*[^.]$/.test(line) || line.length > 80),
    [],
  )
})

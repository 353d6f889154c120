// @long
/* The helper container that a move keeps ready, so that no other has to start while the project is down. */

import * as fs from 'node:fs'
import { DataMarks } from '../../../../providers/projects/data/marks/mark-files.ts'
import { NEVER } from '../../../providers/projects/data/on-engines/host.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { adopted, words } from './named-data.ts'
import { onTwoHosts, type SimulatedHost } from './site.ts'

const markOf = (volume: string) => ({ places: { 'volume:db': { volume } } })
const write = (host: SimulatedHost, volume: string) =>
  host.marks.write('shop', 'blocked', markOf(volume), NEVER)
const readThroughDocker = async ({ storage, dataDir }: SimulatedHost) =>
  (await new DataMarks(storage, dataDir).read('shop', NEVER)).blocked
const helpersOn = ({ docker }: SimulatedHost) =>
  docker.containers().filter(({ name }) => name.includes('constellation-names'))

async function makeReady(host: SimulatedHost): Promise<void> {
  host.allowNames()
  host.names().keepReady(true)
  await until(() => host.names().isReady)
}

onTwoHosts('a move starts no container for marks and names after the stop', async (t, site) => {
  const { n1, n2 } = site
  for (const host of [n1, n2]) host.allowNames()
  const moves = await site.movesOf((await adopted(n1, 'named')).project, [n1, n2])
  await moves.step('m1', n2, 'preparing')
  const slow: string[] = []
  for (const { docker } of [n1, n2]) {
    docker.onEvent(
      ({
        Action,
        Actor: {
          Attributes: { name = '' },
        },
      }) => Action === 'create' && name.startsWith('constellation-names') && slow.push(name),
    )
    docker.before(/^PUT .*\/archive/, (line) => slow.push(line))
  }
  const { places } = await moves.step('m1', n2, 'copying')
  const { move } = moves.project
  await moves.set({ move: { ...move, step: 'starting' }, homes: [{ node: 'n2', places }] })
  t.equal(words(n2, await n2.open(moves.project)), 'one one one')
  t.same(slow, [])
  await moves.end('m1', 'done')
  await t.resolves(until(() => helpersOn(n1).length + helpersOn(n2).length === 0))
})

onTwoHosts('marks that the helper and Docker write in turns outlast a power cut', async (t, { n1 }) => {
  await makeReady(n1)
  await write(n1, 'first')
  await write(n1, 'second')
  n1.host.makeFolder(n1.dataDir()).fileSystem.losePower((unsynced) => unsynced)
  t.same(await readThroughDocker(n1), markOf('second'), safety('the helper has synced the mark'))
  fs.writeFileSync(n1.marks.pathOf('shop', 'blocked'), '{"pla')
  fs.writeFileSync(
    n1.marks.pathOf('shop', 'blocked').replace('blocked', 'former.blocked'),
    JSON.stringify(markOf('older')),
  )
  t.same(
    (await n1.marks.read('shop', NEVER)).blocked,
    markOf('older'),
    'it reads past a torn write of Docker',
  )
  await n1.marks.erase('shop', 'blocked', NEVER)
  t.equal(await readThroughDocker(n1), undefined)
})

onTwoHosts('Docker takes over from a helper that is killed', async (t, { n1 }) => {
  await makeReady(n1)
  await write(n1, 'first')
  const [{ id }] = helpersOn(n1)
  await Promise.all([n1.engine.ask(`POST /containers/${id}/kill`), write(n1, 'second')])
  await write(n1, 'third')
  t.same((await n1.marks.read('shop', NEVER)).blocked, markOf('third'))
  t.same(await n1.names().run('linkNames', [[], '/srv'], NEVER), [])
  t.notOk(n1.names().isReady)
})

onTwoHosts('a call that is given up returns only when its task has ended', async (t, { n1 }) => {
  await makeReady(n1)
  await write(n1, 'first')
  const left = new AbortController()
  const args = [n1.marks.pathOf('shop', 'blocked').replace('/blocked.json', ''), 'blocked.json', 'second']
  const running = n1.names().run('replaceMarkFile', args, left.signal)
  left.abort(new Error('given up'))
  await t.rejects(running, /given up/)
  t.equal(
    fs.readFileSync(n1.marks.pathOf('shop', 'blocked'), 'utf8'),
    'second',
    safety('it writes nothing later'),
  )
  t.ok(n1.names().isReady, 'and the helper stays for other projects')
})

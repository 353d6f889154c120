/* Copies of a data_dir, lost logs, and a cluster that is recovered from one host. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { parseToken } from '../../../../agent/cluster/joining/token.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { foundCluster, Server, whole } from '../../cluster.ts'
import type { World } from '../../kernel/world.ts'
import { said, shows, systemctl, told } from '../../operator.ts'
import { userOf } from '../../programs/accounts.ts'
import { copyTree, lookAt } from '../../programs/docker/trees.ts'
import { simulate } from '../../simulate.ts'
import { describe, raftOf, SETTINGS, shaped, tokenOf } from './peers.ts'

const DATA = '/var/lib/constellation'
const FOLDER = '/etc/constellation'

const sh = ({ host }: Server, line: string) => host.must(['sh', '-ec', line])
const readiness = async (server: Server) => (await server.ask('/readyz')).text

/** Returns a new host with the configuration of another, and with this copy of its data. Its agent is starting. */
function cloneOf(original: Server, name: string, data = DATA): Server {
  const clone = new Server(original.host.world, name)
  const { files, address } = clone.host
  copyTree(files, original.host.files.find(FOLDER, 'stat'), FOLDER)
  copyTree(files, original.host.files.find(data, 'stat'), DATA)
  clone.host.writeFile(SETTINGS, clone.host.readFile(SETTINGS).replaceAll(original.host.address, address))
  describe(clone, `name: ${original.name}`)
  clone.agent.launch()
  return clone
}

/** Waits until an agent has logged a line. */
function logged({ trace }: World, { name }: Server, pattern: RegExp): Promise<string> {
  const look = () => trace.find((line) => line.includes(`${name} constellation`) && pattern.test(line))
  return until(look, { within: 60_000, why: `${name} logs ${pattern}` })
}

t.test('a copy of a data_dir gets nothing beside its original, and a lost log is refused', async (t) => {
  await simulate(async (world) => {
    const [n1, n2, n3] = await foundCluster(world)
    await sh(n2, `cp -a ${DATA} /root/older`)
    await n1.must('kv put colour blue')
    const { term } = await raftOf(n1)
    const twin = cloneOf(n2, 'twin', '/root/older')
    await until(async () => (await readiness(twin)).includes('is in use at'), {
      why: 'the copy is told of its original',
    })
    for (const server of [n1, n2])
      await logged(world, server, RegExp(`(?=.*identity_in_use).*${twin.host.address}`))
    await sleep(10_000)
    await n2.must('kv put colour green')
    t.has(
      [await raftOf(twin), await raftOf(n2)],
      [{ leader: null }, { term }],
      safety('the copy disturbs nothing'),
    )
    twin.host.powerOff()

    await systemctl(n2, 'stop')
    await sh(n2, `mv ${DATA} /root/newer; cp -a /root/older ${DATA}; systemctl start constellation || true`)
    await logged(world, n2, /its data directory is an older copy/)
    await systemctl(n2, 'stop')
    const moved = cloneOf(n2, 'moved', '/root/newer')
    await shows(moved, 'kv get colour', /green/)
    await shows(n1, 'members', RegExp(`n2 .*${moved.host.address}`))
    await shaped(n1, /^n1 n2 n3$/)

    await systemctl(n3, 'stop')
    await sh(n3, `rm -r ${DATA}/raft`)
    n3.agent.launch()
    await logged(world, n3, /CST_LOG_DAMAGED/)
    t.has(
      await n3.api('status'),
      { clusterId: null, ready: false },
      safety('a voter without its log stays out'),
    )
    await systemctl(n3, 'stop')
    await sh(n3, `mv ${DATA} /root/damaged; systemctl start constellation`)
    await shows(n3, 'kv get colour', /green/)
  })
})

t.test('a cluster is recovered from one host, and the others do no harm and rejoin', async (t) => {
  await simulate(async (world) => {
    const servers = await foundCluster(world)
    const [n1, n2, n3] = servers
    await n1.must('kv put kept precious')
    const { clusterId } = await raftOf(n1)
    for (const { host } of [n2, n3]) host.powerOff()
    await systemctl(n1, 'stop')
    const recover = (flags: string) =>
      n1.must(`raft recover --data-dir ${DATA}${flags}`, { user: userOf(n1.host, 'constellation') })
    t.match(await recover(''), /^Nothing was changed/m)
    t.match(await recover(` --confirm ${clusterId}`), /^recovered: /)
    const hasBackup = () => lookAt(n1.host.files, `${DATA}/raft.before-recovery`) !== undefined
    t.ok(hasBackup())
    await systemctl(n1, 'start')
    await until(() => n1.must('kv put after recovery'))
    const recovered = await raftOf(n1)
    t.match(recovered.clusterId, RegExp(`^${clusterId}\\+1-[0-9a-f]{8}$`))
    await until(() => !hasBackup())

    for (const { host } of [n2, n3]) host.boot()
    for (const server of [n2, n3]) {
      await told(server, 'superseded')
      t.match(await raftOf(server), { leader: null, clusterId, problem: /constellation invite.*--replace/ })
      t.match(
        await said(server, 'kv put kept stale'),
        /exit [^0]\d*$/,
        safety('the old majority writes nothing'),
      )
    }
    t.has(await raftOf(n1), { term: recovered.term })
    t.match((await told(n1, 'superseded')).remedy, /invite. on n1.*on n[23] .*--replace/)
    t.match(await said(n3, `join ${await tokenOf(n1)}`), /recovered.*--replace.*exit 1$/)
    for (const server of [n2, n3]) {
      server.agent.process?.kill('SIGKILL')
      t.match(await server.must(`join ${await tokenOf(n1)} --replace`), /before-join-/)
      await shows(server, 'kv get kept', /precious/)
    }
    await whole(servers)
  })
})

t.test('the first host of an earlier release has lost its data and founded a cluster', async (t) => {
  await simulate(async (world) => {
    const servers = await foundCluster(world)
    const [n1, n2] = servers
    await n1.must('kv put kept precious')
    await systemctl(n1, 'stop')
    await sh(n1, `rm -r ${SETTINGS}.founded ${DATA}`)
    n1.agent.launch()
    const recipe = /invite. on n[23].*on n1 .*--replace/
    await until(async () => recipe.test(await readiness(n1)), { why: 'it knows of the other cluster' })
    for (const server of [n1, n2]) t.match(await told(server, 'own-cluster'), { remedy: recipe })

    const token = await tokenOf(n2)
    t.equal(parseToken(token).addresses.length, 2, 'the invitation does not lead to the other cluster')
    t.match(await said(n1, `join ${token}`), /another cluster.*--replace.*exit 1$/)
    const other = new Server(world, 'other')
    for (const name of ['n1', 'n3'])
      t.match(await said(other, `join ${token} --node ${name} --replace`), /living node.*exit 1$/)
    await n1.must(`join ${token} --replace`)
    await shows(n1, 'kv get kept', /precious/)
    const ids = await Promise.all(servers.map(async (server) => (await raftOf(server)).id))
    t.strictSame((await raftOf(n1)).peers.map(({ id }) => id).sort(), ids.sort(), 'the former voter is gone')
  })
})

t.test('a member that has missed `access enable` shows no newer key when it is back', async (t) => {
  await simulate(async (world) => {
    const [, n2, n3] = await foundCluster(world)
    const read = async (query: string) =>
      (await n3.ask(`/v1/kv/watched?${query}`, { timeoutMs: 180_000 })).text
    const { headers } = await n3.ask('/v1/kv/watched')
    const watched = read(`raw&index=${headers['x-consul-index']}&wait=2m`)
    await sleep(100)
    n3.agent.process?.kill('SIGSTOP')
    await shows(n2, 'members', /n3 \S+ failed/)
    t.match(await said(n2, 'access enable --force'), /have not confirmed it.*: n3/)
    await n2.must('kv put watched newer')
    t.match(await said(n2, 'access nodes'), /have not confirmed it.*: n3/)

    const early = ['raw&stale', 'raw'].map(read)
    await sleep(100)
    n3.agent.process?.kill('SIGCONT')
    await until(async () => (await read('raw&stale')).includes('Permission denied'))
    t.notMatch(
      (await Promise.all([watched, ...early])).join(),
      'newer',
      safety('no caller without a token reads it'),
    )
    await shows(n2, 'status', /all well/)
  })
})

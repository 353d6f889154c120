/* Who votes follows deaths, cordons, zones and the operator. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { until } from '../../../until.ts'
import { foundCluster, Server, whole } from '../../cluster.ts'
import { said, shows, systemctl } from '../../operator.ts'
import { simulate } from '../../simulate.ts'
import { describe, shaped, tokenOf } from './peers.ts'

const ONE_FOUNDER_VOTES = /^b c (\(n\d\) )*n\d( \(n\d\))*$/

t.test('of four hosts three vote, and a learner replaces a dead or cordoned voter', async (t) => {
  await simulate(async (world) => {
    const servers = await foundCluster(world, { hosts: 4 })
    const [n1, n2, n3, n4] = servers
    await n1.must('settings set cluster.voters 3 cluster.dead_voter_grace 30s')
    await shaped(n1, /^n1 n2 n3 \(n4\)$/)
    t.match(await said(n1, 'raft remove n2'), /answers: stop it first.*exit 1$/)
    n2.host.powerOff()
    await sleep(29_000)
    t.match(await n1.must('raft status'), /^n4 +learner/m, 'a dead voter has its time to return')
    await shaped(n1, /^n1 n3 n4$/)
    await n4.must('kv put meanwhile written')
    n2.host.boot()
    await shows(n2, 'kv get meanwhile', /written/)
    await shaped(n1, /^n1 \(n2\) n3 n4$/)
    t.equal(await until(() => n1.must('raft add n2')), 'voter: n2\n')
    await shaped(n1, /^(?!.*\(n2\))[^(]*\([^(]*$/)

    const { name } = await whole(servers)
    t.equal(
      await n1.must(`cordon ${name}`),
      `cordoned: ${name} (it is a leader until another node has taken its place)\n`,
    )
    await shaped(n1, RegExp(`^(?=.*\\(${name}\\))[^(]*\\([^(]*$`))
    t.match(await said(n1, `raft add ${name}`), /is cordoned: uncordon it first.*exit 1$/)
    const [[cordoned], [survivor, ...rest]] = [true, false].map((is) =>
      servers.filter((each) => (each.name === name) === is),
    )
    cordoned.agent.process?.kill('SIGKILL')
    await whole(servers)
    t.match(await cordoned.must('members'), RegExp(`^${name} .* no vote, cordoned `, 'm'))
    t.equal(await n3.must(`uncordon ${name}`), `uncordoned: ${name}\n`)

    cordoned.host.powerOff()
    t.equal(await until(() => survivor.must(`raft remove ${name}`)), `removed: ${name}\n`)
    await shaped(survivor, /^n\d n\d n\d$/)
    for (const { host } of rest) host.powerOff()
    const problem = `no leader: 1 of 3 voters answer, 2 are needed; silent: ${rest.map((each) => each.name).join(', ')}`
    await shows(survivor, 'raft status', RegExp(`problem: ${problem} .*exit 0$`))
  })
})

t.test('the voters spread over the zones, and outlive the zone that has founded the cluster', async (t) => {
  await simulate(async (world) => {
    const founders = await foundCluster(world)
    for (const server of founders) {
      describe(server, 'meta: { zone: a }')
      await systemctl(server, 'restart')
      await whole(founders)
    }
    const [n1] = founders
    // Without learners, a host that joins gets a place only for the sake of its zone.
    await n1.must('settings set cluster.voters 3 cluster.learners 0')
    const [b, c] = ['b', 'c'].map((zone) => new Server(world, zone))
    for (const server of [b, c]) {
      describe(server, `meta: { zone: ${server.name} }`)
      await server.must(`join ${await tokenOf(n1)}`)
    }
    await shaped(b, ONE_FOUNDER_VOTES)
    await b.must('settings set cluster.voters 5')
    await shaped(b, /^b c n1 n2 n3$/)
    t.match(await said(b, 'doctor'), /the zone "a" has 3 of the 5 voters.*cluster\.voters 3/)
    await b.must('settings set cluster.voters 3')
    await shaped(b, ONE_FOUNDER_VOTES)
    t.notMatch(await said(b, 'doctor'), /the zone "a"/)
    for (const { host } of founders) host.powerOff()
    await until(() => b.must('kv put after written'))
    t.match(await c.must('kv get after'), 'written')
  })
})

t.test('`status` reports no failure while the leader hands over', async (t) => {
  await simulate(async (world) => {
    const [n1, n2] = await foundCluster(world)
    await shows(n1, 'status', /all well/)
    const { leader } = await n1.api<{ leader: string }>('status')
    const transfer = sleep(10).then(() => n1.must(`raft transfer ${leader === n1.name ? n2.name : n1.name}`))
    const asked = Array.from({ length: 60 }, (_, at) => sleep(at / 2).then(() => n1.run('status')))
    const verdicts = (await Promise.all(asked)).map(({ out }) => out.trim().split('\n').at(-1))
    await transfer
    t.strictSame([...new Set(verdicts)], ['status: all well'])
  })
})

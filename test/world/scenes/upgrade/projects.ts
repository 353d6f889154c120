/* Upgrades of hosts with projects, services and Traefik. */

import t from 'tap'
import { VERSION } from '../../../../agent/version.ts'
import { MANAGED_CONTAINER as TRAEFIK } from '../../../../providers/docker/engine/traefik-container.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { told } from '../../operator.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { TRAEFIK_FILE } from '../routes/site.ts'
import { through, withConfirmingLedger } from '../standby/confirming.ts'
import { ledgerFile, ON_THE_PAIR, withArmedLedger, withLedger } from '../standby/ledger.ts'
import { FILE, Fleet, UPGRADE, withFleet } from './fleet.ts'

const CUSTOM_FILE = '/etc/constellation/traefik/custom.yml'
const CUSTOM = 'providers: { providersThrottleDuration: 123ms }\n'

async function traefikOf({ host }: Server): Promise<string> {
  const [{ Id, State }] = JSON.parse(await host.must(['docker', 'container', 'inspect', TRAEFIK]))
  return `${State.Status} ${Id} ${State.StartedAt}`
}

t.test('an upgrade under a writer loses nothing, moves nothing, and ends with each Traefik', async (t) => {
  await withLedger(
    async (ledger) => {
      const fleet = new Fleet(ledger.servers)
      const [n1, n2, n3] = fleet.servers
      await ledger.deploy(ledgerFile(1), ON_THE_PAIR)
      await ledger.armed()
      await fleet.lead(n1)
      const { run } = ledger.instance('db').container
      n2.host.writeFile(CUSTOM_FILE, CUSTOM)
      const traefikOfN3 = await traefikOf(n3)
      const { code, out, err } = await ledger.whileWriting(() => n1.run(UPGRADE))
      t.match([code, out], [0, /^n1, n2 and n3 run/])
      t.match(
        err,
        /at a time: n3 \S+, n2 \S+, n1 .*\n {2}3. Update Traefik, one host at a time: n3, n2, n1.\n/,
      )
      t.match(err, '"shop" stays on n2, unless that agent is away for 30 s. Then n3 takes it over.')
      t.match(err, /n1 runs 99.0.0\nn3 updates Traefik\nn3 has a current Traefik\nn2 updates Traefik\n/)
      t.match(n2.host.readFile(TRAEFIK_FILE), '123ms', 'its configuration is written anew')
      t.equal(await traefikOf(n3), traefikOfN3, 'a Traefik without a change keeps running')
      t.strictSame(await ledger.armed(), [n2, n3])
      t.ok(ledger.instance('db').container.run === run, 'the container has kept running')
      t.strictSame(await ledger.takeLost(), [], safety('no row is lost'))
    },
    ['--traefik'],
  )
})

t.test('the plan names the gaps of confirmed writes, and the upgrade loses none of them', async (t) => {
  await withConfirmingLedger(async (ledger) => {
    const [n1] = new Fleet(ledger.servers).servers
    const { code, err } = await ledger.whileWriting(() => n1.run(UPGRADE), through(n1))
    t.equal(code, 0)
    t.match(err, '"shop" answers no request while the agent of n2 restarts')
    t.match(err, 'While the agent of n3 restarts, "shop" acknowledges writes that only n2 has.')
    t.strictSame(await ledger.takeLost(), [], safety('no row is lost'))
  })
})

t.test('a stopped Traefik stays stopped, and takes no visitors from the one that is replaced', async (t) => {
  await withLedger(
    async ({ servers }) => {
      const fleet = new Fleet(servers)
      const [n1, n2, n3] = fleet.servers
      await fleet.lead(n1)
      const stop = ({ host }: Server) => host.must(['docker', 'stop', TRAEFIK])
      await stop(n2)
      await n3.must('cordon n3')
      n1.host.writeFile(CUSTOM_FILE, CUSTOM)
      await until(async () => /visitors of n1 get no answer/.test(await n1.must(`upgrade ${FILE} --dry-run`)))
      fleet.debianOf(n1).onInstall = (moment) => moment === 'begins' && stop(n3)
      const first = await n1.run(UPGRADE)
      t.match(first.err, /Update Traefik, one host at a time: n3, n1.\n.*The Traefik of n2 does not run/s)
      t.match(first, { code: 1, out: /has stopped: .*Traefik/ }, 'one that is stopped after the plan')
      fleet.debianOf(n1).onInstall = () => {}
      await n1.must('upgrade --abort')
      fleet.provide({ version: '99.0.1' })
      t.match(await n1.must(UPGRADE), /^n1, n2 and n3 run 99.0.1/)
      t.match(await Promise.all(fleet.servers.map(traefikOf)), [/^running/, /^exited/, /^exited/])
      t.match(n1.host.readFile(TRAEFIK_FILE), '123ms')
    },
    ['--traefik'],
  )
})

t.test(
  'a standby that does not come back stops the upgrade before its holder, also when it is resumed',
  async (t) => {
    await withArmedLedger(async (ledger) => {
      const fleet = new Fleet(ledger.servers)
      const [n1, , n3] = fleet.servers
      await fleet.lead(n1)
      const { process } = n3.agent
      let heal = (): void => {}
      // The new agent gets no answer about its pools.
      process?.atEnd.add(() => {
        heal = dockerOf(n3.host).hang()
      })
      const stopped = { code: 1, out: /has stopped: .*"shop" has no standby with a current copy/ }
      t.match(await n1.run(UPGRADE), stopped)
      t.match(await n1.run('upgrade --yes'), stopped, 'it is resumed with the baseline from before')
      t.strictSame(await fleet.running(), [VERSION, VERSION, '99.0.0'])
      heal()
      await n1.must('upgrade --yes')
      t.strictSame(await fleet.running(), Array(3).fill('99.0.0'))
    })
  },
)

t.test('a failure from before does not stop an upgrade, and a new one does', async (t) => {
  await withFleet(async (fleet) => {
    const [n1, n2] = fleet.servers
    const register = (name: string, Status: string) =>
      n2.ask('/v1/agent/service/register', {
        method: 'PUT',
        body: JSON.stringify({ Name: name, Port: 1, Check: { TTL: '1h', Status } }),
      })
    await register('old', 'critical')
    await register('web', 'passing')
    await told(n1, 'check-failing')
    fleet.debianOf(n2).onInstall = (moment) =>
      moment === 'has ended' && n2.ask('/v1/agent/check/fail/service:web', { method: 'PUT' })
    const { code, out, err } = await n1.run(UPGRADE)
    t.match(err, /wrong already.*\n.*"old"/)
    t.match([code, out], [1, /has stopped: .*web/])
    t.notMatch(out, /"old"/)
    await n2.ask('/v1/agent/check/pass/service:web', { method: 'PUT' })
    t.match(await n1.must('upgrade --yes'), /^n1, n2 and n3 run 99.0.0/)
  })
})

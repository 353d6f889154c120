/* Docker restarts, hangs or stays stopped on the holder, while its agent goes on renewing the lease. */

import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { findingsOn, systemctl } from '../../operator.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { removeTree } from '../../programs/docker/trees.ts'
import { app, Project } from '../../project.ts'
import { withArmedLedger } from './ledger.ts'

const LOSS_MS_MAX = 10_000
/** The control group of a container that Docker has started just before its hang, and never described. */
const UNKNOWN_GROUP = `/sys/fs/cgroup/system.slice/docker-${'0'.repeat(64)}.scope`

t.test(
  'a holder whose Docker hangs keeps its leases without a proof, and with one loses nothing',
  async (t) => {
    await withArmedLedger(async (ledger) => {
      const [n1, n2, n3] = ledger.servers
      const mailer = new Project(ledger.servers, 'mailer')
      mailer.forbidTwoCopies()
      await mailer.deploy({ services: { mailer: app(1) } }, '--once --on n2,n3 --copies 1')
      if (mailer.instance('mailer').server !== n2) await n1.must('projects move mailer n2 --yes')
      await mailer.until(({ copies }) => copies.every(({ state }) => state === 'ready'))
      const running = () => [...ledger.running(), ...mailer.running()]
      const resume = dockerOf(n2.host).hang()
      n2.host.writeFile(`${UNKNOWN_GROUP}/cgroup.events`, 'populated 1\n')
      const isDecided = async () =>
        running().some((each) => each.startsWith('n3')) ||
        (await findingsOn(n3)).filter(
          ({ code, seen }) => code === 'project-holder-sick' && /cannot prove/.test(seen),
        ).length === 2
      await until(isDecided, { within: 200_000, why: () => findingsOn(n3) })
      if (!t.strictSame(running(), ['n2 db 1', 'n2 mailer 1'], 'nothing is given up without a proof')) return

      await ledger.whileWriting(async () => {
        removeTree(n2.host.files, UNKNOWN_GROUP)
        await ledger.runsOn(n3)
      })
      t.strictSame(await ledger.takeLost(), [], safety('no row is lost'))
      await until(() => mailer.instance('mailer', n3))
      resume()
      t.strictSame([(await ledger.armed())[1].name, await ledger.snapshotIds('unsent')], ['n2', []])
    })
  },
)

t.test(
  'a restart of Docker moves nothing, a stop loses nothing, and a hang without a cable little',
  async (t) => {
    await withArmedLedger(async (ledger, { network, events }) => {
      const [, n2, n3] = ledger.servers
      await ledger.whileWriting(() => systemctl(n2, 'restart', 'docker'))
      await ledger.armed()
      t.has([(await ledger.detail()).standby, await ledger.takeLost()], [{ holder: 'n2', epoch: 1 }, []])

      await ledger.whileWriting(() => systemctl(n2, 'stop', 'docker').then(() => ledger.runsOn(n3)))
      if (!t.strictSame(await ledger.takeLost(), [], safety('a stopped Docker loses no row'))) return
      await systemctl(n2, 'start', 'docker')
      await ledger.armed()

      const [cutMs, resume] = await ledger.whileWriting(async () => {
        const fault = [events.nowMs, dockerOf(n3.host).hang()] as const
        network.cut([n3.host])
        await ledger.runsOn(n2)
        return fault
      })
      const early = (await ledger.takeLost()).filter(({ atMs }) => atMs < cutMs - LOSS_MS_MAX)
      t.strictSame(early, [], safety('only the last seconds are lost'))
      resume()
      network.heal()
      t.equal((await ledger.armed())[1].name, 'n3')
    })
  },
)

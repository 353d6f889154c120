import t from 'tap'
import { RealEngine } from '../docker/engine.ts'
import { backupCrash, backupStop, dumps } from './backups.ts'
import { Bench } from './bench.ts'
import { commands } from './commands.ts'
import { fitness } from './fitness.ts'
import { group } from './group.ts'
import { isolation } from './isolation.ts'
import { jobs } from './jobs.ts'
import { files, guarded, lentData, preparing } from './life.ts'
import { particular, stoppedEarly } from './like-compose.ts'
import { networks } from './networks.ts'
import { converted, standby, unprepared } from './standby.ts'
import { outdated } from './updates.ts'

const SCENARIOS = {
  'lent-data': lentData,
  networks,
  outdated,
  files,
  guarded,
  standby,
  unprepared,
  converted,
  fitness,
  preparing,
  'stopped-early': stoppedEarly,
  particular,
  commands,
  jobs,
  'backup-stop': backupStop,
  'backup-crash': backupCrash,
  dumps,
  isolation,
  group,
}

t.setTimeout(1_200_000)
t.jobs = 3
// Some machines let no process raise its limits to those that the engine gives by default.
const limits = ['nofile', 'nproc'].map((name) => `--default-ulimit=${name}=1024:1024`)
const engine = new RealEngine('docker', ['--iptables=false', ...limits])
t.teardown(() => engine.close())
await engine.start()
await engine.load()

for (const [name, play] of Object.entries(SCENARIOS)) {
  t.test(name, { timeout: 300_000 }, async (t) => {
    const bench = new Bench(engine, name)
    t.teardown(async () => {
      await bench.stop()
      // Each container that is left would start a process for its health check every second, until the last scenario ends.
      const left = await bench.containers()
      await Promise.allSettled(left.map(({ id }) => engine.ask(`DELETE /containers/${id}?force=true`)))
    })
    await bench.start()
    await play(t, bench, engine)
  })
}

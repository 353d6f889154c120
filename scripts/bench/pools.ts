import { Command } from 'commander'
import { BUSYBOX } from '../../test/real/docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from '../../test/real/docker/own-namespace.ts'
import { count, counts } from './options.ts'
import { measurePools, POSTGRES_PROGRAMS, type PoolBenchOptions } from './pools/measure.ts'

const command = new Command('npm run bench:pools --')
  .description(
    'Measures pgbench on a pool that is copied every 5 s, beside the plain disk of TMPDIR, the bytes that the pool writes for each commit, and the pause of each snapshot. Exit code 1 if a goal is missed. It needs root, Docker, btrfs-progs, PostgreSQL 15, and ten times the size of the database in TMPDIR.',
  )
  .option('--megabytes <a,b>', 'sizes of the database', counts, [200])
  .option('--turns <n>', 'runs of pgbench on each side for one figure', count, 5)
  .option('--seconds <n>', 'length of one run', count, 10)
  .parse()
const lack = unavailable(['dockerd', 'btrfs', 'rsync', BUSYBOX, `${POSTGRES_PROGRAMS}/pgbench`])
if (lack !== null) command.error(`The benchmark ${lack}.`)
if (isInOwnNamespace()) process.exitCode = (await measurePools(command.opts<PoolBenchOptions>())) ? 0 : 1
else process.exitCode = await enterOwnNamespace()

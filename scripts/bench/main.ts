import { constants } from 'node:os'
import { executable } from '../../test/real/executable.ts'
import { commandLine, type Options } from './options.ts'
import { access } from './parts/access.ts'
import { deletion } from './parts/deletion.ts'
import { disk } from './parts/disk.ts'
import { engine } from './parts/engine.ts'
import { failover } from './parts/failover.ts'
import { idleCpu } from './parts/idle-cpu.ts'
import { idleMemory } from './parts/idle-memory.ts'
import { memory } from './parts/memory.ts'
import { outbox } from './parts/outbox.ts'
import { scale } from './parts/scale.ts'
import { membership, size, traefik, tunnels } from './parts/scripts.ts'
import { services } from './parts/services.ts'
import { start } from './parts/start.ts'
import { reads, txn, writes } from './parts/throughput.ts'
import { watch } from './parts/watch.ts'
import { THIS_MACHINE } from './quiet/machine.ts'
import { runSuite } from './suite.ts'

const PARTS = {
  writes,
  reads,
  txn,
  access,
  engine,
  watch,
  failover,
  'idle-memory': idleMemory,
  'idle-cpu': idleCpu,
  memory,
  start,
  scale,
  services,
  deletion,
  outbox,
  traefik,
  membership,
  size,
  disk,
  tunnels,
}

// The clusters remove their processes and folders at an exit, which a signal alone would skip.
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => process.exit(128 + constants.signals[signal]))
}

const command = commandLine(Object.keys(PARTS)).parse()
const given = command.opts<Omit<Options, 'executable'> & { executable?: string }>()
const options: Options = { ...given, executable: given.executable ?? (await executable()) }
const failed = await runSuite(
  PARTS,
  command.args,
  options,
  (text) => process.stdout.write(`${text}\n\n`),
  THIS_MACHINE,
)
if (failed.length > 0) {
  process.stderr.write(`These parts failed and keep their old sections: ${failed.join(' ')}\n`)
  process.exitCode = 1
}

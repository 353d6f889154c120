import type { Command } from 'commander'
import { newCommand } from '../client-command.ts'
import type { CliIo } from '../io.ts'

/** `constellation keygen`: a new cluster key on standard output. */
export function keygenCommand(io: CliIo): Command {
  return newCommand('keygen', 'Print a new cluster key. Every node of a cluster needs the same one.', [
    '(umask 077; constellation keygen > /etc/constellation/cluster.key)',
    'constellation agent --cluster-key-file /etc/constellation/cluster.key --bootstrap-expect 3 …',
  ]).action(async () => {
    const { generateClusterKey } = await import('../../../discovery/mesh/handshake/cluster-key.ts')
    io.print(generateClusterKey())
  })
}

import { type Command, InvalidArgumentError } from 'commander'
import { nonEmpty } from '../../../../cli/argument-values.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { about } from '../about.ts'
import type { ForwardOptions, Ports } from './listener.ts'

/** `constellation projects forward`. */
export function forwardCommand(io: CliIo): Command {
  return about(
    'forward',
    'Open a port on 127.0.0.1 that leads to a TCP port of a service, until Ctrl-C. The port need not be published. Each connection goes to a healthy container, on whichever host that is. Every user of this machine can connect.',
    'shop db 5432',
    'shop web 8080:80 --node n2',
  )
    .argument('<name>', 'a service of the Compose file', nonEmpty)
    .argument(
      '<port>',
      "[LOCAL:]PORT: the container's port, and the local one if that differs; 0 picks a free one",
      portsOf,
    )
    .option('--node <node>', 'the copy on this host (default: a healthy one, here if possible)', nonEmpty)
    .action(async (project: string, service: string, ports: Ports, options: ForwardOptions) =>
      (await import('./listener.ts')).runForward(io, { project, service, ...ports }, options),
    )
}

function portsOf(text: string): Ports {
  const [, local, remote] = /^(?:(\d+):)?(\d+)$/.exec(text) ?? []
  const [localPort, port] = [Number(local ?? remote), Number(remote)]
  if (port >= 1 && Math.max(localPort, port) <= 65_535) return { localPort, port }
  throw new InvalidArgumentError('Allowed: PORT or LOCAL:PORT up to 65535, such as 5432 or 15432:5432.')
}

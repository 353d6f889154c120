import { spawnSync } from 'node:child_process'
import { ipEnvironment } from './ip.ts'

const STEP_MS = 300

/**
 * The commands that reset the TCP connections which end at a floating address of this host. Once the address is gone, the kernel can send
 * nothing in its name, and a client that waits for an answer sends nothing that the next holder could refuse. It would wait until its own timeout.
 *
 * Without its local route the host receives nothing at the address and can still send from it, so no client connects between the reset and
 * the removal. Remove the address afterwards, because prolonging it does not bring that route back.
 */
export function resetCommands(address: string): readonly string[] {
  // Without the states, a socket that listens on the address would be closed too.
  const states = 'state established state close-wait state fin-wait-1'
  return [`ip -4 route flush table local ${address}/32`, `ss --kill --tcp --numeric ${states} src ${address}`]
}

/** Runs `resetCommands`, and blocks meanwhile. No connection is reset without `ss`, or on a kernel without `CONFIG_INET_DIAG_DESTROY`. */
export function resetConnectionsAt(address: string): void {
  for (const [program = '', ...args] of resetCommands(address).map((command) => command.split(' ')))
    spawnSync(program, args, {
      env: ipEnvironment(),
      stdio: 'ignore',
      timeout: STEP_MS,
      killSignal: 'SIGKILL',
    })
}

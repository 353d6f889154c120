import type { Command } from 'commander'
import { clientCommand } from '../client-command.ts'
import type { DoctorOptions } from '../doctor/doctor.ts'
import type { CliIo } from '../io.ts'

/** `constellation doctor`: what is wrong, and what to do. */
export function doctorCommand(io: CliIo): Command {
  return clientCommand(
    'doctor',
    'Say what is wrong with this host and its cluster, and what to do; also without an agent. Exit code 1 if something has failed.',
    [
      'constellation doctor',
      'constellation doctor --quiet && echo go on',
      'constellation doctor port-closed',
    ],
  )
    .argument('[code]', 'explain this code of a finding instead')
    .option(
      '--config <file>',
      'configuration of this host (env CONSTELLATION_CONFIG, default /etc/constellation/constellation.yaml)',
    )
    .option('--installed', 'also demand that systemd runs the agent and that the clock is synchronised')
    .option('--root <folder>', 'look for unit, configuration, key and data below this folder')
    .option('--quiet', 'print only findings')
    .option('--json', 'print one JSON array of {check, status, message}; findings have more fields')
    .action(async (code: string | undefined, options: DoctorOptions) => {
      const { explainCode, runDoctor } = await import('../doctor/doctor.ts')
      if (code === undefined) await runDoctor(options, io)
      else explainCode(code, options, io)
    })
}

import { Argument, Command } from 'commander'
import { newCommand } from '../client-command.ts'
import { SCRIPTS } from '../completion/scripts.ts'
import type { CliIo } from '../io.ts'

/** `constellation completion`: the script that makes Tab work in a shell. */
export function completionCommand(io: CliIo): Command {
  return newCommand(
    'completion',
    'Print the completion script for a shell. It completes commands, options, and names of nodes, services, leases and keys.',
    [
      'source <(constellation completion bash)    # in ~/.bashrc',
      'source <(constellation completion zsh)     # in ~/.zshrc, after compinit',
      'constellation completion fish > ~/.config/fish/completions/constellation.fish',
    ],
  )
    .addArgument(new Argument('<shell>', 'your shell').choices(Object.keys(SCRIPTS)))
    .action((shell: keyof typeof SCRIPTS) => io.write(SCRIPTS[shell]))
}

/** The hidden command that the completion scripts run at each Tab. */
export function completeCommand(io: CliIo, program: Command): Command {
  return new Command('__complete').action(async () => {
    const { answerShell } = await import('../completion/answer.ts')
    const lines = await answerShell(program, Buffer.concat(await io.stdin.toArray()).toString(), io)
    io.write(`${lines.join('\n')}\n`)
  })
}

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { nonEmpty } from '../argument-values.ts'
import { newCommand } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'

/** `constellation man`: writes the help of all commands as man pages. */
export function manCommand(io: CliIo, program: Command): Command {
  return newCommand('man', 'Write the man pages of this program into a folder.', [
    'constellation man ~/.local/share/man/man1 && man constellation-kv',
  ])
    .argument('<folder>', 'gets constellation.1 and a page for each command', nonEmpty)
    .action(async (folder: string) => {
      const { manPages } = await import('../man-pages.ts')
      const pages = manPages(program)
      try {
        mkdirSync(folder, { recursive: true })
        for (const [name, source] of pages) writeFileSync(join(folder, name), source)
      } catch (error) {
        throw new CliError('CLI_FAILED', `cannot write the pages into ${folder}: ${(error as Error).message}`)
      }
      io.print(`wrote ${pages.size} pages into ${folder}`)
    })
}

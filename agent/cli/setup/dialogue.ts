import type { Interface } from 'node:readline'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'

/** Questions to the person at the terminal. One reader serves them all, so that no line that was typed ahead is lost. */
export class Dialogue {
  readonly #io: CliIo
  #input: { readonly reader: Interface; readonly lines: AsyncIterator<string> } | null = null

  private constructor(io: CliIo) {
    this.#io = io
  }

  /** Null unless both input and output are a terminal. */
  static on(io: CliIo): Dialogue | null {
    return io.isTerminal && 'isTTY' in io.stdin && io.stdin.isTTY === true ? new Dialogue(io) : null
  }

  /** Prints the lines and answers the next one that is typed, trimmed; null at the end of the input. */
  async ask(lines: readonly string[]): Promise<string | null> {
    this.#io.print(lines)
    if (this.#input === null) {
      // In the executable, `import()` of a module of Node prints a warning.
      const reader = process.getBuiltinModule('node:readline').createInterface({ input: this.#io.stdin })
      this.#input = { reader, lines: reader[Symbol.asyncIterator]() }
    }
    const { done, value } = await this.#input.lines.next()
    return done ? null : value.trim()
  }

  [Symbol.dispose](): void {
    this.#input?.reader.close()
  }
}

/**
 * Shows a warning before a destructive command, and asks the user to type `name`.
 * @throws CliError `CLI_USAGE` without a terminal; `CLI_ABORTED` for any other answer
 */
export async function confirmByName(io: CliIo, name: string, warning: readonly string[]): Promise<void> {
  using dialogue = Dialogue.on(io)
  if (dialogue === null) {
    io.note(warning)
    throw new CliError('CLI_USAGE', 'nothing has changed', {
      remedy: 'add --yes to go ahead without a terminal',
    })
  }
  if ((await dialogue.ask([...warning, `Type "${name}" to go ahead.`])) !== name)
    throw new CliError('CLI_ABORTED', 'that is not its name, so nothing has changed')
}

/**
 * As `confirmByName`, for a command that scripts have always run without `--yes`: without a terminal it only warns.
 * @throws CliError `CLI_ABORTED`
 */
export async function confirmOnTerminal(
  io: CliIo,
  name: string,
  { yes }: { readonly yes?: boolean },
  warning: readonly string[],
): Promise<void> {
  if (yes === true || Dialogue.on(io) === null) io.note(warning)
  else await confirmByName(io, name, warning)
}

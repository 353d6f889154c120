/* What the commands for long runs share, such as `npm run nemesis` and `npm run thirty`. */

/** The command was given wrong options. */
export class UsageError extends Error {}

/** Reads the value of a flag. @throws UsageError */
export function positive(text: string, flag: string, { isWhole = false } = {}): number {
  const number = Number(text)
  if (!(number > 0) || !Number.isFinite(number) || (isWhole && !Number.isInteger(number)))
    throw new UsageError(`${flag} takes a ${isWhole ? 'whole ' : ''}number greater than 0, not ${text}`)
  return number
}

/** Reads the values of `--env`. @throws UsageError */
export function environmentOf(texts: readonly string[]): Record<string, string> {
  const entryOf = (text: string): [string, string] => {
    const at = text.indexOf('=')
    if (at < 1) throw new UsageError(`--env takes NAME=VALUE, not ${text}`)
    return [text.slice(0, at), text.slice(at + 1)]
  }
  return Object.fromEntries(texts.map(entryOf))
}

/** Prints a line of progress. */
export function tell(line: string): void {
  process.stderr.write(`${line}\n`)
}

/** Returns a signal that the first SIGINT or SIGTERM aborts, so that the run ends after this `unit` of work. The second ends the process. */
export function stopSignal(unit: string): AbortSignal {
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      if (stop.signal.aborted) process.exit(130)
      tell(`${signal}: ending after this ${unit}; once more ends at once`)
      stop.abort()
    })
  }
  return stop.signal
}

/** Runs a command and sets the exit code: its own, 64 for wrong options, or 1 for any other error. */
export async function runMain(main: (args: string[]) => Promise<number>): Promise<void> {
  try {
    process.exitCode = await main(process.argv.slice(2))
  } catch (error) {
    const { code, message, stack } = error as NodeJS.ErrnoException
    const isUsage = error instanceof UsageError || String(code).startsWith('ERR_PARSE_ARGS')
    tell((isUsage ? message : stack) ?? String(error))
    process.exitCode = isUsage ? 64 : 1
  }
}

/* Programs that know only some ways to be called, and refuse all others. */

import { basename } from 'node:path'
import type { Host } from '../kernel/host.ts'
import type { Process, Program } from '../kernel/process.ts'
import { complain } from './complaints.ts'

/** One way to call a program. The values are the words that stand where its pattern has capitals. Without an exit code it exits with 0. */
export type Form = (process: Process, ...values: string[]) => Promise<number | undefined> | undefined
/** By patterns such as `btrfs filesystem resize BYTES PATH`. A last word such as `PATH...` takes all further words, but no option. */
export type Forms = Readonly<Record<string, Form>>

/** Returns the programs that these forms belong to, by their names. A failed call on a file is printed, and gives the exit code 1. */
export function programsOf(forms: Forms): Record<string, Program> {
  const all = Object.entries(forms).map(([pattern, run]) => ({ words: pattern.split(' '), run }))
  const programOf =
    (own: typeof all): Program =>
    async (args, process) => {
      const line = [basename(process.argv[0] ?? ''), ...args]
      const { words, run } =
        own.find((each) => fits(each.words, line)) ?? process.host.world.refuse(line.join(' '))
      try {
        return (await run(process, ...line.filter((_, at) => isValue(words[at] ?? words.at(-1))))) ?? 0
      } catch (error) {
        complain(process, 'ERROR', error)
        return 1
      }
    }
  const byName = Map.groupBy(all, ({ words }) => words[0] ?? '')
  return Object.fromEntries(byName.entries().map(([name, own]) => [name, programOf(own)]))
}

/** Installs the programs of these forms in /usr/bin. */
export function installForms(host: Host, forms: Forms): void {
  for (const [name, program] of Object.entries(programsOf(forms))) host.install(`/usr/bin/${name}`, program)
}

function isValue(word = ''): boolean {
  return /^[A-Z]+(\.\.\.)?$/.test(word)
}

function fits(words: readonly string[], line: readonly string[]): boolean {
  const fixed = words.at(-1)?.endsWith('...') ? words.slice(0, -1) : words
  const rest = line.slice(fixed.length)
  if (line.length < fixed.length || (fixed === words && rest.length > 0)) return false
  if (fixed.at(-1) !== '--' && rest.some((word) => word.startsWith('-'))) return false
  return fixed.every((word, at) => isValue(word) || word === line[at])
}

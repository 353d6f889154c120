import type { Host } from '../../kernel/host.ts'
import type { Process } from '../../kernel/process.ts'
import { complain } from '../helpers/complaints.ts'

/** One way to call a program. The values are the words that stand where its pattern has capitals. Without an exit code it exits with 0. */
export type Form = (process: Process, ...values: string[]) => Promise<number | undefined> | undefined

/**
 * Installs programs by patterns such as `btrfs filesystem resize BYTES PATH`, and refuses any other call of them. A failed call on a
 * file is printed, and gives the exit code 1.
 */
export function installForms(host: Host, forms: Readonly<Record<string, Form>>): void {
  const all = Object.entries(forms).map(([pattern, run]) => ({ words: pattern.split(' '), run }))
  const isValue = (word = ''): boolean => /^[A-Z]+$/.test(word)
  for (const [name, own] of Map.groupBy(all, ({ words }) => words[0] ?? ''))
    host.install(`/usr/bin/${name}`, async (args, process) => {
      const line = [name, ...args]
      const fits = ({ words }: (typeof all)[number]): boolean =>
        words.length === line.length && words.every((word, at) => isValue(word) || word === line[at])
      const { words, run } = own.find(fits) ?? host.world.refuse(line.join(' '))
      try {
        return (await run(process, ...line.filter((_, at) => isValue(words[at])))) ?? 0
      } catch (error) {
        complain(process, 'ERROR', error)
        return 1
      }
    })
}

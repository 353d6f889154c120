import type { Command } from 'commander'
import { type ClientOptions, clientCommand, connect } from '../client-command.ts'
import { helpNotes } from '../help/notes.ts'
import { inputName, inputText, readInput } from '../input.ts'
import type { CliIo } from '../io.ts'

const PROGRESS_EVERY_MS = 2000
/** Most keys that a message names. */
const NAMES_MAX = 5

/** `constellation kv export`: all keys below a prefix as JSON. */
export function exportCommand(io: CliIo): Command {
  return clientCommand(
    'export',
    'Print all keys below a prefix as a JSON array of {"key","flags","value"}, the value in base64. ' +
      'The format of `consul kv export`. Locks are not part of it.',
    [
      'constellation kv export > keys.json',
      'constellation kv export app/ > app.json',
      'constellation kv export --http-addr 10.0.0.2:8500 | constellation kv import -',
    ],
  )
    .argument('[prefix]', 'key prefix', '')
    .addHelpText(
      'after',
      helpNotes(
        '\nKeys with a TTL are left out, and so is what the agents keep about the cluster. Keys that are not UTF-8 cannot be\n' +
          'written as JSON: they are named and left out, and the exit code is 1 (`snapshot save` keeps them).',
      ),
    )
    .action(async (prefix: string, options: ClientOptions) => {
      const { exportEntries } = await import('../transfer/export.ts')
      const { renderEntry } = await import('../transfer/entries.ts')
      const { entries, ofCluster, unnameable, withTtl } = await exportEntries(
        await connect(options, io),
        prefix,
      )
      for (const [i, entry] of entries.entries()) io.write(`${i === 0 ? '[' : ','}\n${renderEntry(entry)}`)
      io.write(entries.length === 0 ? '[]\n' : '\n]\n')
      if (ofCluster > 0) io.note(`left out: ${ofCluster} keys that the agents keep about this cluster`)
      if (withTtl > 0) io.note(`left out: ${withTtl} keys that go by themselves (TTL)`)
      if (unnameable.length === 0) return
      const names = unnameable.slice(0, NAMES_MAX).join(', ')
      const more = unnameable.length > NAMES_MAX ? ', …' : ''
      io.note(
        `constellation: left out: ${unnameable.length} keys that are not UTF-8 (${names}${more}); \`constellation snapshot save\` keeps them`,
      )
      io.exitCode = 1
    })
}

/** `constellation kv import`: writes the keys of such a file. */
export function importCommand(io: CliIo): Command {
  return clientCommand(
    'import',
    'Write the keys of a file from `kv export` or `consul kv export`. The whole file is checked before the first ' +
      'write. Keys that are not in the file stay.',
    [
      'constellation kv import keys.json',
      'constellation kv import --prefix copy/ app.json      # app/x becomes copy/app/x',
      'consul kv export | constellation kv import -',
    ],
  )
    .argument('<file>', 'FILE or @FILE; - reads standard input')
    .option('--prefix <text>', 'text to put before each key', '')
    .option('--json', 'print how many keys were written as JSON')
    .addHelpText(
      'after',
      helpNotes(
        '\nEach key is one write; others see them one after the other. An import that stopped half way says how many keys are\n' +
          'written; run it again. `constellation txn` writes several keys at once.',
      ),
    )
    .action(async (file: string, options: ClientOptions & { prefix: string }) => {
      const { CATALOG_PREFIX, clusterKeyOf, textToKey } = await import('../../../consensus/client.ts')
      const { parseEntries } = await import('../transfer/entries.ts')
      const { importDeclarations } = await import('../transfer/declarations.ts')
      const { importEntries } = await import('../transfer/import.ts')
      const { ProgressLines } = await import('../transfer/progress.ts')
      const read = parseEntries(inputText(await readInput(file, io), file), inputName(file))
      const named = read.map((entry) => ({ ...entry, key: `${options.prefix}${entry.key}` }))
      const ownerOf = ({ key }: { readonly key: string }) => clusterKeyOf(textToKey(key))
      const entries = named.filter((entry) => ownerOf(entry) === undefined)
      const declarations = named.filter((entry) => ownerOf(entry) === CATALOG_PREFIX)
      const progress = new ProgressLines({
        everyMs: PROGRESS_EVERY_MS,
        now: () => performance.now(),
        print: (line) => io.note(line),
      })
      const api = await connect(options, io)
      await importEntries(api, entries, (written) =>
        progress.at(`${written} of ${entries.length} keys written`),
      )
      const { declared, refused } = await importDeclarations(api, declarations)
      for (const line of refused) io.note(`constellation: not registered: ${line}`)
      if (refused.length > 0) io.exitCode = 1
      const written = entries.length + declared
      const leftOut = named.length - written - refused.length
      if (leftOut > 0) io.note(`left out: ${leftOut} keys that belong to the agents of a cluster`)
      if (options.json === true) io.writeJson({ written, leftOut })
      else io.print(`imported: ${written} keys`)
    })
}

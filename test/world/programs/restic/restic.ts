/* restic 0.14, which Debian 12 has, with the commands and flags of `providers/restic`. */

import { once } from 'node:events'
import type { Host } from '../../kernel/host.ts'
import type { Process, Program } from '../../kernel/process.ts'
import { addFragments } from '../shell/fragments.ts'
import { backup } from './backup.ts'
import { FRAGMENTS } from './fragments.ts'
import { lock, unlock } from './locks.ts'
import { dump, find, ls, restore } from './reading.ts'
import { Repository } from './repository.ts'
import { complaintOf, Failure, print, type Run, warn } from './run.ts'
import { snapshotsOf } from './snapshots.ts'
import { check, forget, PERIODS, prune, rebuildIndex, tag } from './upkeep.ts'

interface Command {
  /** Those with `=` at the end take any value, and others with `=` only that value. */
  readonly flags: readonly string[]
  /** It is refused without these. */
  readonly needs?: readonly string[]
  readonly lock?: 'shared' | 'exclusive'
  /** @param config what the file of that name holds */
  run(run: Run, config: unknown): unknown
}

/** The fake has no cache, so it finds all damage that the real one might overlook. */
const GLOBAL_FLAGS = ['cache-dir=', 'no-cache', 'quiet']
const KEEP_FLAGS = [...Object.keys(PERIODS).map((flag) => `${flag}=`), 'keep-within=24h', 'group-by=host']

const COMMANDS: Readonly<Record<string, Command>> = {
  init: { flags: [], run: ({ repository }) => repository.create() },
  cat: {
    flags: [],
    needs: ['no-lock'],
    run: ({ process, words }, config) =>
      words.join() === 'config' ? print(process, config) : process.host.world.refuse(`restic cat ${words}`),
  },
  snapshots: {
    flags: ['tag='],
    needs: ['json', 'no-lock'],
    run: async (run) => print(run.process, await snapshotsOf(run)),
  },
  backup: {
    flags: ['force', 'parent=', 'tag=', 'exclude='],
    needs: ['json', 'host=', 'time='],
    lock: 'shared',
    run: backup,
  },
  ls: { flags: ['tag='], needs: ['json', 'no-lock'], run: ls },
  find: { flags: [], needs: ['json', 'no-lock', 'snapshot='], run: find },
  dump: { flags: ['tag='], needs: ['no-lock'], run: dump },
  restore: { flags: ['tag=', 'include=', 'verify'], needs: ['no-lock', 'target='], run: restore },
  tag: { flags: [], needs: ['set='], lock: 'exclusive', run: tag },
  forget: { flags: ['json', 'tag=', ...KEEP_FLAGS], lock: 'exclusive', run: forget },
  prune: { flags: ['cleanup-cache', 'max-repack-size=0'], lock: 'exclusive', run: prune },
  'rebuild-index': { flags: ['read-all-packs'], lock: 'exclusive', run: rebuildIndex },
  check: { flags: [], needs: ['read-data'], lock: 'exclusive', run: check },
  unlock: { flags: ['remove-all'], run: unlock },
}

/** Installs the program, and teaches the shell the scripts that the product runs around it. */
export function installRestic(host: Host): void {
  host.install('/usr/bin/restic', restic)
  addFragments(host, ...FRAGMENTS)
}

const restic: Program = async (args, process) => {
  if (args.join() === 'version') {
    process.stdout.write('restic 0.14.0 compiled with go1.19.8 on linux/amd64\n')
    return 0
  }
  const { command, ...given } = parse(args, process)
  const repository = new Repository(process)
  const run = { ...given, process, repository }
  const locks: string[] = []
  const work = async (): Promise<void> => {
    const config = command === COMMANDS.init ? null : await repository.open()
    if (command.lock !== undefined) await lock(run, command.lock === 'exclusive', locks)
    await command.run(run, config)
  }
  const interruption = async (): Promise<never> => {
    await once(process.handlers, 'SIGINT')
    repository.isInterrupted = true
    throw new Failure('signal interrupt received, cleaning up', 130)
  }
  try {
    await Promise.race([work(), interruption()])
    return 0
  } catch (error) {
    warn(process, complaintOf(error))
    return (error as Failure).exitCode
  } finally {
    for (const name of locks) await repository.remove('locks', name).catch(complaintOf)
  }
}

function parse(
  args: readonly string[],
  { host }: Process,
): Pick<Run, 'flags' | 'words'> & { command: Command } {
  const refuse = (): never => host.world.refuse(`restic ${args.join(' ')}`)
  const end = args.includes('--') ? args.indexOf('--') : args.length
  const options = args.slice(0, end).flatMap((arg) => (arg.startsWith('--') ? arg.slice(2) : []))
  const [name = '', ...words] = args.filter((arg, index) => index > end || !arg.startsWith('--'))
  const command = COMMANDS[name] ?? refuse()
  const { needs = [] } = command
  const fits = (option: string, form: string): boolean =>
    form.endsWith('=') ? option.startsWith(form) : option === form
  if (!needs.every((form) => options.some((option) => fits(option, form)))) refuse()
  const flags: Record<string, string[]> = {}
  for (const option of options) {
    if (![...GLOBAL_FLAGS, ...command.flags, ...needs].some((form) => fits(option, form))) refuse()
    const [flag = '', value = ''] = option.split(/=(.*)/s)
    flags[flag] = [...(flags[flag] ?? []), value]
  }
  return { command, flags, words }
}

import { existsSync, lstatSync, readFileSync, readlinkSync, realpathSync, statSync } from 'node:fs'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { decodeText } from '../../../runtime/encoding.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { fieldsOf } from '../../../runtime/json.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'

/** The built-in context: the agent of this machine, without ssh. */
export const LOCAL_CONTEXT = 'local'

/** The clusters that a user has named. */
export interface Contexts {
  readonly current: string
  /** The hosts of each context, as `--ssh` takes them. */
  readonly hosts: ReadonlyMap<string, string>
}

const NO_CONTEXTS: Contexts = { current: LOCAL_CONTEXT, hosts: new Map() }

/** Reads the user's contexts. @throws CliError if the file is damaged, because a command would otherwise go to the wrong cluster */
export function readContexts(env: CliIo['env']): Contexts {
  const file = fileOf(env)
  if (file === null) return NO_CONTEXTS
  try {
    const { current, contexts } = fieldsOf(JSON.parse(decodeText(readFileSync(file))))
    if (typeof current !== 'string') throw new Error('"current" is missing')
    const hosts = new Map<string, string>()
    for (const [name, context] of Object.entries(fieldsOf(contexts))) {
      const { ssh } = fieldsOf(context)
      if (typeof ssh !== 'string') throw new Error(`"${name}" has no "ssh"`)
      hosts.set(name, ssh)
    }
    return { current, hosts }
  } catch (error) {
    // A service may inherit the HOME of another user, into which it cannot look.
    if (!existsSync(file)) return NO_CONTEXTS
    throw new CliError('CLI_FAILED', `cannot read ${file}: ${messageOf(error)}; correct or delete it`)
  }
}

/** Replaces the user's contexts. @throws CliError without a home folder, or the error of the file system */
export async function writeContexts(env: CliIo['env'], { current, hosts }: Contexts): Promise<void> {
  const file = fileOf(env)
  if (file === null)
    throw new CliError('CLI_FAILED', 'there is no folder for contexts', {
      remedy: 'set HOME, or use CONSTELLATION_SSH',
    })
  const { replaceFile } = await import('../../../runtime/atomic-file.ts')
  const contexts = Object.fromEntries(hosts.entries().map(([name, ssh]) => [name, { ssh }]))
  await replaceFile(behindLinks(file), `${JSON.stringify({ current, contexts }, null, 2)}\n`, {
    makeFolder: true,
  })
}

/** Returns the hosts of a context, or null for the local one. @throws CliError `CLI_USAGE` for an unknown name */
export function hostsOfContext({ hosts }: Contexts, name: string): string | null {
  if (name === LOCAL_CONTEXT) return null
  const found = hosts.get(name)
  if (found !== undefined) return found
  throw new CliError(
    'CLI_USAGE',
    `there is no context "${name}"; choose one of ${[LOCAL_CONTEXT, ...hosts.keys()].join(', ')}, or run \`constellation context add\``,
  )
}

/** Managers of dotfiles link the file to their own folder, where it need not exist yet. */
function behindLinks(path: string): string {
  if (!lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) return path
  // `statSync` throws for a circle of links, which ends the recursion.
  if (statSync(path, { throwIfNoEntry: false })) return realpathSync(path)
  return behindLinks(resolve(realpathSync(dirname(path)), readlinkSync(path)))
}

function fileOf({ XDG_CONFIG_HOME = '', APPDATA, HOME }: CliIo['env']): string | null {
  const usual = process.platform === 'win32' ? APPDATA : HOME && join(HOME, '.config')
  const folder = isAbsolute(XDG_CONFIG_HOME) ? XDG_CONFIG_HOME : usual
  return folder ? join(folder, 'constellation', 'contexts.json') : null
}

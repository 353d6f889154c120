import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { dirname, resolve } from 'node:path'
import type { HostPort } from '../../../discovery/host-port.ts'
import { checkFolder } from '../../../providers/service-files/content.ts'
import { outputOf } from '../../../runtime/program.ts'
import { argument } from '../../../runtime/words.ts'
import { followed } from '../../cluster/own-address/record.ts'
import { effectiveConfig } from '../../cluster/settings/effective.ts'
import { readSeen } from '../../cluster/settings/record.ts'
import { ConfigError, type ConfigProblem, formatProblem } from '../../config/errors.ts'
import { loadConfig, readText } from '../../config/load.ts'
import { schemaOf } from '../../config/schema.ts'
import type { Config, Schema } from '../../config/types.ts'
import { readSettings } from '../../config/yaml-file.ts'
import { type Finding, finding, ok, type Summary, skipped } from '../../findings/finding.ts'
import { serviceFileFindings } from '../../findings/rules/services.ts'
import { parseFileService } from '../../service-files/definition.ts'
import type { CliIo } from '../io.ts'

const FOLDER = '/etc/constellation'
const MODE_GROUP_WRITES = 0o020

/** What the files of this host say. */
export interface InstallationReport {
  readonly node: string
  /** Null if it is not valid, or closed to this user. */
  readonly config: Config | null
  /** What the file alone says: without the settings of the cluster, and with an address that the agent may have left. */
  readonly own: Config | null
  /** Where the agent listens, if that is set. */
  readonly http: HostPort | undefined
  readonly results: readonly (Finding | Summary)[]
}

interface Places {
  readonly file: string | undefined
  /** Stands before every absolute path. */
  readonly root: string
  /** The file must exist. */
  readonly installed: boolean
}

/** Reads configuration, key and service files as the next start of the agent would. */
export async function readInstallation(
  { file: named, root, installed }: Places,
  { env, tables }: Pick<CliIo, 'env' | 'tables'>,
): Promise<InstallationReport> {
  const path = named ?? `${root}${FOLDER}/constellation.yaml`
  const isDemanded = named !== undefined || installed
  const written = writtenIn(schemaOf(tables), path)
  const unread = {
    node: String(written('node.name') ?? hostname()),
    config: null,
    own: null,
    http: written('http.listen') as HostPort | undefined,
  }
  const closed = (what: string) => ({
    ...unread,
    results: [skipped('config', `this user may not read ${what}: run doctor with sudo`)],
  })
  if (!isDemanded && isForbidden(path)) return closed(path)
  const file = isDemanded || existsSync(path) ? path : null
  const below = (value: unknown) =>
    root !== '' && String(value).startsWith('/') ? `${root}${value}` : undefined
  // The unit hands this key to an agent whose file names none.
  const credential = `${root}${FOLDER}/cluster.key`
  const key = written('cluster.key_file')
  const flags = {
    'cluster.key_file':
      key === undefined && path.startsWith(`${root}${FOLDER}/`) && existsSync(credential)
        ? credential
        : below(key),
    data_dir: below(written('data_dir') ?? '/var/lib/constellation'),
  }
  if (!isDemanded && isForbidden(resolve(dirname(path), String(flags['cluster.key_file'] ?? key ?? ''))))
    return closed('the cluster key')
  try {
    const own = loadConfig({ file, flags, env, tables, hostname: hostname() })
    const { config } = effectiveConfig(followed(own), readSeen(own.dataDir, () => {}).settings)
    const results =
      file === null
        ? [skipped('config', `there is no ${path}`)]
        : [ok('config', `${file} is valid`), await examineKey(config), ...(await examineFiles(config))]
    return { node: config.node.name, config, own, http: config.http.listen, results }
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    return { ...unread, results: error.details.map((problem) => refusal(unread.node, problem)) }
  }
}

/** The values of a file that may have mistakes elsewhere. */
function writtenIn(
  schema: Schema,
  file: string,
): (setting: 'node.name' | 'http.listen' | 'cluster.key_file' | 'data_dir') => unknown {
  try {
    const { found } = readSettings(schema, file, statSync(file).isFile() ? readText(file) : '')
    return (setting) => found.get(setting)?.value
  } catch {
    // Loading the file says what is wrong with it.
    return () => undefined
  }
}

function isForbidden(file: string): boolean {
  try {
    accessSync(file, constants.R_OK)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES'
  }
}

function refusal(node: string, problem: ConfigProblem): Finding {
  if (problem.key === 'cluster.key_file' && problem.isOfFile)
    return finding('bad-key-file', {
      node,
      seen: formatProblem({ ...problem, where: null, key: null, allowed: null }),
    })
  const subject = [problem.where, problem.key, problem.what]
    .filter((part) => part !== null)
    .slice(0, 2)
    .join(':')
  return finding('bad-config', { node, subject, seen: formatProblem(problem) })
}

/** The agent refuses a key that everybody can read. This also finds one that the wrong people can change. */
async function examineKey({
  node: { name: node },
  cluster: { keyFile },
}: Config): Promise<Finding | Summary> {
  if (keyFile === null)
    return skipped('key', 'no cluster.key_file: this node can only be a cluster of its own')
  const { mode, uid } = statSync(keyFile)
  const state = `${keyFile} has mode ${(mode & 0o777).toString(8)}`
  const run = (command: string) => `Run \`${command} ${argument(keyFile, 'FILE')}\`.`
  if ((mode & MODE_GROUP_WRITES) !== 0)
    return finding('bad-key-file', {
      node,
      seen: `${state}, so its group can change it`,
      remedy: run('chmod 640'),
    })
  if (
    uid === 0 ||
    uid === process.getuid?.() ||
    String(uid) === (await outputOf('id', '-u', 'constellation'))
  )
    return ok('key', state)
  return finding('bad-key-file', {
    node,
    seen: `${keyFile} belongs to user ${uid}, who can change it`,
    remedy: run('chown root:constellation'),
  })
}

async function examineFiles({ node, providers, checks }: Config): Promise<readonly Finding[]> {
  if (providers.files === null) return []
  const { problems } = await checkFolder(providers.files.directory, (definition, source) =>
    parseFileService(definition, source, checks),
  )
  return serviceFileFindings(node.name, problems)
}

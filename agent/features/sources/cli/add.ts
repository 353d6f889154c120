import { SourceError } from '../../../../providers/sources/errors.ts'
import { type Origin, SOURCE_NAME } from '../../../../providers/sources/source.ts'
import { connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import { inputText, readInput } from '../../../cli/input.ts'
import type { CliIo } from '../../../cli/io.ts'
import { type AddAnswer, type AddRequest, EVERY_MS, type GivenOrigin } from '../api/answers.ts'
import { certificatesOf, checkNoPassword, isSsh, NEEDS_KEY, originOf, shownUrl } from '../api/origin.ts'
import { call, pathOf } from './calls.ts'
import { finish } from './changes.ts'
import { fetchedToAllHosts } from './goals.ts'
import { hostKeysFor } from './host-keys.ts'
import { kindOf } from './kind.ts'
import type { SourceWatchOptions } from './watch.ts'
import { originText, scheduleText } from './words.ts'

export interface AddOptions extends SourceWatchOptions {
  /** Milliseconds. */
  readonly every?: number | 'never'
  readonly secret?: string
  readonly user?: string
  readonly ca?: string
  readonly git?: boolean
  readonly ref?: string
  readonly path?: string
  readonly hostKey?: readonly string[]
  readonly sha256?: string
  readonly unpack?: boolean
  readonly endpoint?: string
  readonly region?: string
  readonly replace?: boolean
}

/** The kinds that each flag fits. */
const FLAGS: readonly (readonly [keyof AddOptions, flag: string, ...Origin['kind'][]])[] = [
  ['git', '--git', 'git'],
  ['ref', '--ref', 'git'],
  ['path', '--path', 'git', 'http'],
  ['hostKey', '--host-key', 'git'],
  ['sha256', '--sha256', 'http'],
  ['unpack', '--unpack or --no-unpack', 'http'],
  ['endpoint', '--endpoint', 's3'],
  ['region', '--region', 's3'],
]
const NOUNS = { git: 'a git repository', http: 'a file or an archive', s3: 'objects in S3' } as const

/** `files add`. */
export async function runAdd(io: CliIo, name: string, typed: string, options: AddOptions): Promise<void> {
  // It is not repeated, because the URL may stand in its place.
  if (!SOURCE_NAME.test(name))
    throw new CliError(
      'CLI_USAGE',
      'the name comes before the URL; it has up to 63 small letters, digits, -, _ and ., and begins with a letter or digit',
    )
  const origin = await givenOrigin(io, typed, options).catch((error: unknown) => {
    if (!(error instanceof SourceError)) throw error
    throw new CliError(error.code === 'SRC_REFUSED' ? 'CLI_USAGE' : 'CLI_FAILED', error.message)
  })
  const { every = EVERY_MS.default, replace = false } = options
  const json: AddRequest = { origin, everyMs: every === 'never' ? null : every, replace }
  const api = await connect(options, io)
  const { result } = await call<AddAnswer>(api, pathOf(name), { method: 'PUT', json })
  const what = `${originText({ ...originOf(origin), url: shownUrl(origin.url) })}, ${scheduleText(json.everyMs ?? null)}`
  const told = { added: `Added ${name}`, changed: `Changed ${name}`, unchanged: `${name} is there already` }[
    result
  ]
  await finish(io, api, name, options, `${told}: ${what}.`, { change: result }, fetchedToAllHosts)
}

/** Checks all that it can before anything is sent, to the agent or to the server. */
async function givenOrigin(io: CliIo, typed: string, options: AddOptions): Promise<GivenOrigin> {
  checkNoPassword(typed.trim().replace(/^git\+/i, ''))
  const { kind, url } = kindOf(typed, options.git === true || options.ref !== undefined)
  for (const [option, flag, ...kinds] of FLAGS) {
    if (options[option] === undefined || kinds.includes(kind)) continue
    const fits = kinds.map((each) => NOUNS[each]).join(' or ')
    throw new CliError('CLI_USAGE', `${flag} is for ${fits}, and this URL names ${NOUNS[kind]}`)
  }
  const { secret = null, user = null, ca, ref = null, path = null, hostKey = [], unpack } = options
  const needsKeys = kind === 'git' && isSsh(url)
  if (needsKeys && secret === null) throw new CliError('CLI_USAGE', NEEDS_KEY)
  if (!needsKeys && hostKey.length > 0)
    throw new CliError('CLI_USAGE', '--host-key is for ssh, and this URL is not')
  const origin: GivenOrigin = {
    ...{ kind, url, secret, user, ref, path },
    ...{ sha256: options.sha256 ?? null, endpoint: options.endpoint ?? null, region: options.region ?? null },
    ca: ca === undefined ? null : certificatesOf(inputText(await readInput(ca, io), ca)),
    ...(unpack !== undefined && { unpack: unpack ? 'yes' : 'no' }),
    ...(needsKeys && { hostKeys: await hostKeysFor(io, url, hostKey) }),
  }
  originOf(origin)
  return origin
}

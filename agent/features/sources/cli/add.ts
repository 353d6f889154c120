import { SourceError } from '../../../../providers/sources/errors.ts'
import { parseGitUrl } from '../../../../providers/sources/origins/git/address.ts'
import {
  fingerprintOf,
  knownHostKeys,
  parseHostKeys,
  scanHostKeys,
} from '../../../../providers/sources/origins/git/host-keys.ts'
import { type Origin, SOURCE_NAME } from '../../../../providers/sources/source.ts'
import { connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import { inputText, readInput } from '../../../cli/input.ts'
import type { CliIo } from '../../../cli/io.ts'
import { Dialogue } from '../../../cli/setup/dialogue.ts'
import { type AddAnswer, type AddRequest, EVERY_MS, type GivenOrigin } from '../api/answers.ts'
import { certificatesOf, checkNoPassword, isSsh, NEEDS_KEY, originOf, shownUrl } from '../api/origin.ts'
import { call, pathOf } from './calls.ts'
import { finish } from './changes.ts'
import { fetchedToAllHosts } from './goals.ts'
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
  ['path', '--path', 'git', 'http', 'oci'],
  ['hostKey', '--host-key', 'git'],
  ['sha256', '--sha256', 'http'],
  ['unpack', '--unpack or --no-unpack', 'http'],
  ['endpoint', '--endpoint', 's3'],
  ['region', '--region', 's3'],
]
const NOUNS = {
  git: 'a git repository',
  http: 'a file or an archive',
  s3: 'objects in S3',
  oci: 'an OCI artifact',
} as const
/** The paths of repositories at the forges whose URLs need no `.git`. */
const FORGES: ReadonlyMap<string, RegExp> = new Map([
  ['github.com', /^(\/[^/]+){2}\/?$/],
  ['codeberg.org', /^(\/[^/]+){2}\/?$/],
  ['gitea.com', /^(\/[^/]+){2}\/?$/],
  ['bitbucket.org', /^(\/[^/]+){2}\/?$/],
  ['git.sr.ht', /^\/~[^/]+\/[^/]+\/?$/],
  ['gitlab.com', /^(?!\/api\/|.*\/(-|uploads)\/)(\/[^/]+){2,}\/?$/],
  ['dev.azure.com', /\/_git\/[^/]+\/?$/],
])
/** What a browser shows for a folder or a file of a repository. Fetched as it is, it would be a page of HTML. */
const PAGE = /^(\/[^/]+){2}\/(tree|blob|src)\/|\/-\/(tree|blob)\//

/** `files add`. */
export async function runAdd(io: CliIo, name: string, typed: string, options: AddOptions): Promise<void> {
  // It is not repeated, because the URL may stand in its place.
  if (!SOURCE_NAME.test(name))
    throw new CliError(
      'CLI_USAGE',
      'the name comes before the URL; it has up to 63 small letters, digits, -, _ and ., and begins with a letter or digit',
    )
  const given = await givenOrigin(io, typed, options).catch((error: unknown) => {
    if (!(error instanceof SourceError)) throw error
    throw new CliError(error.code === 'SRC_REFUSED' ? 'CLI_USAGE' : 'CLI_FAILED', error.message)
  })
  const { every = EVERY_MS.default, replace = false } = options
  const api = await connect(options, io)
  const usesLogin = given.kind === 'oci' && given.secret === null
  const login =
    usesLogin && (await (await import('./docker-login.ts')).storeDockerLogin(io, options, given.url))
  const origin = { ...given, ...login }
  const json: AddRequest = { origin, everyMs: every === 'never' ? null : every, replace }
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

/**
 * What a URL names, and the URL as its fetcher takes it.
 * @throws CliError `CLI_USAGE`, which does not repeat the URL
 */
export function kindOf(
  typed: string,
  isGit: boolean,
): { readonly kind: Origin['kind']; readonly url: string } {
  const spelt = typed.trim().replace(/^[\w+]+(?=:\/\/)/, (scheme) => scheme.toLowerCase())
  const url = spelt.replace(/^git\+(?=(https?|ssh):)/, '')
  if (url.startsWith('s3://')) return { kind: 's3', url }
  if (url.startsWith('oci://')) return { kind: 'oci', url }
  if (url.startsWith('git://')) refuse('git:// neither encrypts nor proves who answers; use https:// or ssh')
  if (/^([./~]|file:)/.test(url))
    refuse('that is a local path; `constellation files push NAME DIR` uploads a folder')
  if (isSsh(url) && !/^(https?|s3|oci):/i.test(url)) return { kind: 'git', url }
  const parsed = /^https?:\/\//.test(url) ? URL.parse(url) : null
  if (parsed === null)
    refuse(
      'the URL must begin with https://, http://, ssh://, s3:// or oci://, or be like git@example.com:site.git',
    )
  const repository = FORGES.get(parsed.hostname.replace(/^www\./, ''))
  if (repository !== undefined && PAGE.test(parsed.pathname) && !parsed.searchParams.has('raw'))
    refuse(
      "that is a page for browsers; give the URL of the repository with --ref and --path, or a file's raw URL",
    )
  const isRepository = /\.git\/?$/.test(parsed.pathname) || repository?.test(parsed.pathname) === true
  return { kind: isGit || url !== spelt || isRepository ? 'git' : 'http', url }
}

function refuse(message: string): never {
  throw new CliError('CLI_USAGE', message)
}

/**
 * The keys that the ssh server of a URL may show: those of `--host-key`, else of known_hosts, else one that a person confirms.
 * @throws CliError; SourceError for a key that is none, or a server that does not answer
 */
async function hostKeysFor(io: CliIo, url: string, given: readonly string[]): Promise<string[]> {
  if (given.length > 0) return (await Array.fromAsync(given, (each) => keysOf(io, url, each))).flat()
  const { host } = parseGitUrl(url)
  const known = await knownHostKeys(url, io.env)
  if (known.length > 0) return known
  const shown = await scanHostKeys(url)
  // Only the key whose fingerprint is compared counts: whoever sits in between can show a true key beside a false one.
  const key = shown.find((each) => each.startsWith('ssh-ed25519 ')) ?? shown[0] ?? ''
  const fingerprint = fingerprintOf(key)
  const seen = `"${host}" is not in known_hosts. It shows the key ${key.split(' ')[0]} ${fingerprint}`
  using dialogue = Dialogue.on(io)
  if (dialogue === null)
    throw new CliError(
      'CLI_FAILED',
      `${seen}; if its operator publishes the same, add --host-key ${fingerprint}`,
    )
  const answer = await dialogue.ask([
    seen,
    'Type "yes" if its operator publishes the same, or paste that fingerprint.',
  ])
  const confirmed = answer === 'yes' ? key : shown.find((each) => fingerprintOf(each) === answer)
  if (confirmed === undefined)
    throw new CliError('CLI_ABORTED', 'the key is not confirmed, so nothing has changed')
  return [confirmed]
}

async function keysOf(io: CliIo, url: string, given: string): Promise<string[]> {
  if (/(^|\s)(ssh|ecdsa)-\S+\s|-----BEGIN/.test(given)) return parseHostKeys(given)
  if (!given.startsWith('SHA256:')) return parseHostKeys(inputText(await readInput(given, io), given))
  const shown = await scanHostKeys(url)
  const key = shown.find((each) => fingerprintOf(each) === given.replace(/=+$/, ''))
  if (key !== undefined) return [key]
  throw new CliError(
    'CLI_FAILED',
    `"${parseGitUrl(url).host}" shows no key with that fingerprint, but ${shown.map(fingerprintOf).join(', ')}; check the URL, and ask its operator`,
  )
}

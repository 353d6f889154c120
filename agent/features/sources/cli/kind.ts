import type { Origin } from '../../../../providers/sources/source.ts'
import { CliError } from '../../../cli/errors.ts'
import { isSsh } from '../api/origin.ts'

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
  if (url.startsWith('git://')) refuse('git:// neither encrypts nor proves who answers; use https:// or ssh')
  if (/^([./~]|file:)/.test(url))
    refuse('that is a local path; `constellation files push NAME DIR` uploads a folder')
  if (isSsh(url) && !/^(https?|s3):/i.test(url)) return { kind: 'git', url }
  const parsed = /^https?:\/\//.test(url) ? URL.parse(url) : null
  if (parsed === null)
    refuse('the URL must begin with https://, http://, ssh:// or s3://, or be like git@example.com:site.git')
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

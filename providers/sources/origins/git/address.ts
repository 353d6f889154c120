import { unescape as percentDecoded } from 'node:querystring'
import { checkPath, quoted } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import type { GitOrigin, OriginCredentials } from '../../source.ts'
import { checkAddress, isLoopback } from '../http/addresses.ts'

/** Where the URL of a repository leads. */
export interface GitAddress {
  readonly protocol: 'https' | 'http' | 'ssh'
  /** An IPv6 address has no brackets. */
  readonly host: string
  /** Null for that of the protocol. */
  readonly port: number | null
  readonly user: string | null
}

// Narrower than what git takes, so that git, curl and ssh cannot read another host out of a URL than this file does.
const USER = String.raw`\w[\w.+%~-]*`
const HOST = String.raw`(?<host>\w[\w.-]*|\[[0-9a-fA-F:.]+\])`
const WITH_SCHEME = new RegExp(
  String.raw`^(?<protocol>https?|ssh)://(?:(?<user>${USER})@)?${HOST}(?::(?<port>\d{1,5}))?(?:/[^?#\\]*)?$`,
)
const LIKE_SCP = new RegExp(`^(?:(?<user>${USER})@)?${HOST}:(?![-:]|//)[^@]+$`)
const HAS_PASSWORD = /^[a-z+]+:\/\/[^/]*:[^/]*@/i
/** What git-check-ref-format(1) forbids, and what would be an option or force a refspec. */
const NO_REF = /^$|^[-+/]|[/.]$|[\s\p{Cc}~^:?*[\\]|\.\.|@\{|\/\/|(^|\/)\.|\.lock(\/|$)/u

/** @throws SourceError `SRC_REFUSED`, which does not repeat the URL: it may hold a password */
export function parseGitUrl(url: string): GitAddress {
  if (HAS_PASSWORD.test(url))
    refuse('the URL holds a password; store it as a secret, and name that with --secret')
  const parts = /\p{Cc}/u.test(url) ? undefined : (WITH_SCHEME.exec(url) ?? LIKE_SCP.exec(url))?.groups
  const port = parts?.port === undefined ? null : Number(parts.port)
  if (parts?.host === undefined || port === 0 || (port ?? 0) > 65_535)
    refuse(
      'the URL of a git repository must look like https://HOST/PATH, http://HOST/PATH, ssh://USER@HOST/PATH or USER@HOST:PATH',
    )
  const user = parts.user === undefined ? null : percentDecoded(parts.user)
  const protocol = (parts.protocol ?? 'ssh') as GitAddress['protocol']
  return { protocol, host: parts.host.replace(/^\[|\]$/g, ''), port, user }
}

/** Checks all that can be known without asking the server. @throws SourceError `SRC_REFUSED` */
export function checkGitOrigin(origin: GitOrigin & OriginCredentials): GitAddress {
  const address = parseGitUrl(origin.url)
  const { protocol, host, user } = address
  if (origin.ref !== null && NO_REF.test(origin.ref))
    refuse(`${quoted(origin.ref)} is no valid name of a branch, a tag or a commit`)
  if ([origin.user, user].some((name) => name !== null && /^$|\p{Cc}/u.test(name)))
    refuse('that is no valid name of a user')
  topOf(origin)
  // git resolves names itself. The parser of URLs knows the other ways to write an address, such as one number.
  const literal = URL.parse(`http://${host}`)?.hostname ?? host
  checkAddress(literal, literal)
  if (protocol === 'ssh') {
    if (origin.hostKeys.length === 0)
      refuse(`no host key of "${host}" is known; give its public key with --host-key`)
    return address
  }
  if (user !== null && origin.secret === null)
    refuse(
      'the URL holds a user or a token; store the password or token as a secret, and name that with --secret',
    )
  if (protocol === 'http' && origin.secret !== null && !isLoopback(host))
    refuse(`the secret would travel to "${host}" in clear text; use https:// or ssh`)
  return address
}

/** The `path` of an origin as git spells it; null for the whole repository. @throws SourceError `SRC_REFUSED` */
export function topOf({ path }: Pick<GitOrigin, 'path'>): string | null {
  const names = (path ?? '').split('/').filter((name) => name !== '' && name !== '.')
  if (names.length === 0) return null
  checkPath(names.join('/'))
  return names.join('/')
}

function refuse(why: string): never {
  throw new SourceError('SRC_REFUSED', why)
}

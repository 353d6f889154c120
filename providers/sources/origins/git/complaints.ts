import { shorten } from '../../../../runtime/text.ts'
import { SourceError } from '../../errors.ts'
import type { OriginCredentials } from '../../source.ts'
import type { GitAddress } from './address.ts'

const REASON_CHARS_MAX = 240
const NOISE =
  /^(remote: )?((Enumerating|Counting|Compressing|Receiving|Resolving) \w+:|Total \d|warning:|hint:|From |Please make sure|and the repository exists|fatal: Could not read from remote|$)/
/** The line or the server is at fault, and not the cache. */
const BROKE_OFF =
  /early EOF|unexpected disconnect|RPC failed|hung up|unable to access|Could not read from remote|bytes of (body|length header)|expected flush/

/** Whether what a failed git has said blames something else than the repository on this host. */
export function blamesServer(said: string): boolean {
  return (
    BROKE_OFF.test(said) ||
    /Authentication failed|could not read Username|couldn't find remote ref/.test(said)
  )
}

/** One line for the user out of what a failed git has said. */
export function complaintOf(said: string, address: GitAddress, origin: OriginCredentials): SourceError {
  const server = `"${address.host}"`
  const secret = `the secret "${origin.secret}"`
  const refused = (why: string) => new SourceError('SRC_REFUSED', why)
  const failed = (why: string) => new SourceError('SRC_FAILED', why)
  if (/No space left on device|Disk quota exceeded/.test(said.replace(/^remote: .*/gm, '')))
    return failed('the disk of data_dir is full; free some space')
  if (/\bssh: (command )?not found/.test(said))
    return failed('the program ssh is missing on this host; install openssh-client')
  if (said.includes('Host key verification failed')) {
    const shown = /SHA256:[A-Za-z0-9+/]{43}/.exec(said)?.[0] ?? 'of another type'
    return refused(
      `${server} shows a host key (${shown}) that the source does not name. Somebody may be intercepting the connection. If the server has got a new key, add the source again with --replace and that --host-key`,
    )
  }
  if (/^Load key "key"/m.test(said)) return refused(`ssh cannot read the key in ${secret}; store it again`)
  if (
    /Permission denied \(|Authentication failed|could not read (Username|Password)|error: 40[13]/.test(said)
  ) {
    const kind = address.protocol === 'ssh' ? 'private key' : 'token or password'
    return refused(
      origin.secret === null
        ? `${server} wants a login, or has no such repository; store a ${kind} as a secret, and name that with --secret`
        : `${server} refuses the ${kind} in ${secret}; check it, the user, and that they may read the repository`,
    )
  }
  if (/returned error: 30\d/.test(said))
    return refused(
      `${server} redirects to another URL, and a secret follows no redirect; use the URL that it offers for cloning, which often ends with .git`,
    )
  if (/repository.* not found|not appear to be a git repo|could not be found|is this a git repo/i.test(said))
    return refused(`${server} has no such repository, or hides it from this login; check the URL`)
  if (said.includes('dumb http transport'))
    return refused(
      `${server} serves the repository as plain files; serve it with git http-backend, or use ssh`,
    )
  if (/not our ref|unadvertised object/.test(said))
    return refused(`${server} has no such commit in the repository; check --ref`)
  if (/certificate/i.test(said) && address.protocol !== 'ssh')
    return refused(
      `the certificate of ${server} is not accepted (${reasonOf(said)}); for a private CA, give its certificate with --ca`,
    )
  if (/Could(n't| not) (resolve|connect)|Failed to connect|ssh: connect to host/.test(said))
    return failed(`${server} cannot be reached (${reasonOf(said)})`)
  return failed(
    `${BROKE_OFF.test(said) ? `the fetch from ${server} broke off` : 'git failed'} (${reasonOf(said)})`,
  )
}

/** The first lines that are no progress, without what a terminal would obey. */
export function reasonOf(said: string): string {
  const lines = said
    .split(/[\r\n]+/)
    // An error may follow the progress in its line.
    .map((line) =>
      line
        .replace(/^.*?(?=fatal: |error: RPC)/, '')
        .replace(/[\p{C}\s]+/gu, ' ')
        .trim(),
    )
    .filter((line) => !NOISE.test(line))
    .map((line) => line.replace(/^(fatal|error): (unable to access '[^']*': )?/, '').replaceAll('"', "'"))
  return shorten([...new Set(lines)].slice(0, 2).join('; '), REASON_CHARS_MAX) || 'without a reason'
}

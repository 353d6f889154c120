/* Turns what restic and ssh print into errors. restic has exit codes for only a few failures, and only since 0.17. */

import { fieldsOf, parseJson } from '../../runtime/json.ts'
import { shorten } from '../../runtime/text.ts'
import { ResticError, type ResticErrorCode } from './errors.ts'

const HOLDER = /locked (?:exclusively )?by PID (\d+) on (\S*) by.*\s+lock was created at (.*)/
const DAMAGED =
  'the repository is damaged (%); check the disk of the target. Its next backup repairs it, and uploads the present data again'
/** Known failures of restic, with our code and message for each. The first match counts, and `%` stands for the matched words. */
const KNOWN: readonly (readonly [RegExp, ResticErrorCode, string])[] = [
  [
    /wrong password or no key found/,
    'RESTIC_WRONG_PASSWORD',
    'the password does not open the repository; give the right one with --password-file',
  ],
  [
    /unsupported repository version/,
    'RESTIC_UNSUPPORTED',
    "this host's restic is too old for the repository; install restic 0.14 or later",
  ],
  [
    /ciphertext verification failed|nonce is invalid|wrong data returned|invalid data returned/,
    'RESTIC_DAMAGED',
    DAMAGED,
  ],
  // Missing data get their own code, since they also occur while another host prunes the repository, and are worth another attempt.
  [
    /<data\/\w+> does not exist|\/data\/\w\w\/\w+: no such file|not found in (repository|(the )?index)|packs from index missing|Unknown blob/,
    'RESTIC_INCOMPLETE',
    DAMAGED,
  ],
  [
    /download bandwidth or transaction \(Class .\) cap exceeded|transaction cap exceeded/i,
    'RESTIC_DENIED',
    "the provider refuses downloads or requests beyond a daily cap; raise that in the account's settings",
  ],
  [
    /Host key verification failed|no matching host key/,
    'RESTIC_DENIED',
    'the server shows another host key; if it was reinstalled, give its new key with --host-key',
  ],
  [
    /Permission denied \(/,
    'RESTIC_DENIED',
    "the server refuses the key; add its public key to the user's authorized_keys",
  ],
  [
    /\/tmp\/(restore|cache|restic-temp)\S*.*no space left/,
    'RESTIC_FAILED',
    'the disk of the host that runs restic is full; free some space there, as with `sudo constellation projects data --delete trash`',
  ],
  [
    /no space left|quota.*exceeded|cap exceeded|insufficient storage|minimum free (disk|drive)/i,
    'RESTIC_FULL',
    'it is full; free some space there, or keep fewer backups',
  ],
  [
    /Save\(.*Write.*SSH_FX_FAILURE/,
    'RESTIC_FULL',
    'the server cannot write, and is probably full; free some space there, or keep fewer backups',
  ],
  [
    /Access ?Denied|signature we calculated does not match|access key id you provided does not exist/i,
    'RESTIC_DENIED',
    'the server refuses the access key (%); check the secret, and its rights to the bucket',
  ],
  [
    /x509: .*/,
    'RESTIC_DENIED',
    "the server's certificate is not trusted (%); check the address, or install its CA on the hosts",
  ],
  [
    /^(Save\(|Remove\(|Fatal: (create|unable to open)).*permission denied/m,
    'RESTIC_DENIED',
    'the user may not use the folder; check its owner and its mode',
  ],
  [/subsystem request failed/, 'RESTIC_DENIED', 'the server does not offer SFTP; turn it on there'],
  [
    /connection (refused|reset|timed out|lost|closed)|no route to host|network is unreachable|no such host|server misbehaving|could not resolve hostname|i\/o timeout|handshake timeout|ssh command exited|unable to start the sftp session/i,
    'RESTIC_AWAY',
    'it cannot be reached (%); check the address, the server and the network',
  ],
  [
    /repository does not exist|specified bucket does not exist|unable to open config file.*(does not exist|no such file)/,
    'RESTIC_MISSING',
    'it has no repository of this name; check the address and the name, and that its disk is mounted',
  ],
  [
    /repository already contains keys/,
    'RESTIC_FAILED',
    'the repository has no file "config"; if its creation was interrupted, delete its folder',
  ],
]

/** Says which process holds the lock that a command has run into. */
export class ResticLockedError extends ResticError {
  readonly pid: number
  readonly hostname: string

  constructor(pid: number, hostname: string, since: string) {
    super(
      'RESTIC_LOCKED',
      `the repository is locked by process ${pid} on "${hostname}" since ${since}. Wait for it to end; the lock of a dead process expires after 30 minutes, or with \`restic unlock --remove-all\``,
    )
    this.pid = pid
    this.hostname = hostname
  }
}

/** Returns the text of a line of standard error, which newer versions of restic wrap in JSON. */
export function complaintIn(line: string): string {
  const { message, error } = fieldsOf(parseJson(line))
  return String(message ?? fieldsOf(error).message ?? line).trim()
}

export function failureOf(complaints: readonly string[]): ResticError {
  const text = complaints.join('\n')
  const [, pid, hostname = '', since = ''] = HOLDER.exec(text) ?? []
  if (pid !== undefined) return new ResticLockedError(Number(pid), hostname, since.replace(/\.\d+/, ''))
  for (const [pattern, code, message] of KNOWN) {
    const [words] = pattern.exec(text) ?? []
    if (words !== undefined)
      return new ResticError(
        code,
        message.replace('%', () => words),
      )
  }
  // Older versions print a stack after the error.
  const lines = text.split('\n').filter((line) => /^\S+ /.test(line) && !line.startsWith('Is there a repo'))
  const said = [...new Set(lines)].slice(-3).map((line) => shorten(line, 250))
  return new ResticError('RESTIC_FAILED', `restic has failed: ${said.join('; ')}`)
}

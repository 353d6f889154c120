import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { outputOf } from '../../../../runtime/program.ts'
import { SourceError } from '../../errors.ts'
import { parseGitUrl } from './address.ts'

const KEY = /(?:^|\s)(ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp(?:256|384|521))\s+([A-Za-z0-9+/]+={0,2})(?=\s|$)/
/** How many strings a public key of each family consists of (RFC 4253 §6.6, RFC 5656 §3.1, RFC 8709 §4). */
const fieldsOf = (type: string): number => (type === 'ssh-ed25519' ? 2 : 3)
const SCAN_TIMEOUT_S = 10

/**
 * The keys in lines of known_hosts, of ssh-keyscan or of a `.pub` file, each once and as `TYPE BASE64`. It leaves out revoked keys
 * and certificate authorities.
 * @throws SourceError `SRC_REFUSED` if there is none
 */
export function parseHostKeys(text: string): string[] {
  const keys = keysIn(text)
  if (keys.length > 0) return keys
  throw new SourceError(
    'SRC_REFUSED',
    'that is no public host key; give a line such as "ssh-ed25519 AAAA…" from known_hosts or from /etc/ssh/ssh_host_ed25519_key.pub of the server',
  )
}

/** As ssh shows it: `SHA256:…`. */
export function fingerprintOf(key: string): string {
  return `SHA256:${hash('sha256', Buffer.from(key.split(' ')[1] ?? '', 'base64'), 'base64').replace(/=+$/, '')}`
}

/** The keys that the caller, the user behind sudo, or the system already trusts for the server of this URL. */
export async function knownHostKeys(
  url: string,
  env: Readonly<Record<string, string | undefined>>,
): Promise<string[]> {
  const { host, port } = parseGitUrl(url)
  const name = (port === null || port === 22 ? host : `[${host}]:${port}`).toLowerCase()
  const account = env.SUDO_USER ? await outputOf('getent', 'passwd', '--', env.SUDO_USER) : ''
  const homes = [env.HOME ?? homedir(), account.split(':')[5]]
  const files = homes.flatMap((home) => (home ? [join(home, '.ssh/known_hosts')] : []))
  // ssh-keygen also finds hashed names and patterns.
  const found = [...files, '/etc/ssh/ssh_known_hosts'].map((file) =>
    outputOf('ssh-keygen', '-F', name, '-f', file),
  )
  return keysIn((await Promise.all(found)).join('\n'))
}

/**
 * The keys that the server of this URL shows now. Anybody on the way could have sent them, so a person must compare a fingerprint.
 * @throws SourceError `SRC_FAILED` if it shows none, or ssh-keyscan is missing
 */
export async function scanHostKeys(url: string): Promise<string[]> {
  const { host, port } = parseGitUrl(url)
  const args = ['-T', `${SCAN_TIMEOUT_S}`, '-p', `${port ?? 22}`, '-t', 'ed25519,ecdsa,rsa', '--', host]
  const { promise, resolve } = Promise.withResolvers<string | null>()
  execFile('ssh-keyscan', args, { timeout: 3000 * SCAN_TIMEOUT_S }, (error, out) =>
    resolve(error?.code === 'ENOENT' ? null : out),
  )
  const text = await promise
  const keys = keysIn(text ?? '').sort()
  if (keys.length > 0) return keys
  const why =
    text === null
      ? 'the program ssh-keyscan is missing; install openssh-client'
      : `no ssh server answers at "${host}", port ${port ?? 22}; check the URL`
  throw new SourceError('SRC_FAILED', `${why}, or give the host key with --host-key`)
}

function keysIn(text: string): string[] {
  const [keys, revoked] = [new Set<string>(), new Set<string>()]
  for (const line of text.split(/[\r\n]+/).map((line) => line.trim())) {
    const [, type, base64] = KEY.exec(line) ?? []
    if (!type || !base64 || !isWhole(type, Buffer.from(base64, 'base64'))) continue
    if (line.startsWith('@revoked')) revoked.add(`${type} ${base64}`)
    else if (!/^[#@]/.test(line)) keys.add(`${type} ${base64}`)
  }
  return [...keys.difference(revoked)]
}

/** A key that was cut while it was copied would later look like one that the server has changed. */
function isWhole(type: string, key: Buffer): boolean {
  let at = 0
  for (let field = 0; field < fieldsOf(type); field++) {
    if (at + 4 > key.length) return false
    at += 4 + key.readUInt32BE(at)
  }
  return at === key.length && key.toString('latin1', 4, 4 + key.readUInt32BE(0)) === type
}

import { lstat, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { decodeAscii } from '../../../../runtime/encoding.ts'
import { FETCH_HEADER } from '../../../../runtime/http-request.ts'
import { shellQuote } from '../../../../runtime/shell-quote.ts'
import { SourceError } from '../../errors.ts'
import type { GitOrigin } from '../../source.ts'
import type { FetchTask } from '../fetcher.ts'
import { secretLine } from '../http/secret.ts'
import type { GitAddress } from './address.ts'
import { parseHostKeys } from './host-keys.ts'

/** What git needs to reach one server. */
export interface GitLogin {
  /** Private, and outside data_dir. git runs in it, so ssh needs no path that it would split or expand. */
  readonly folder: string
  readonly env: Readonly<Record<string, string>>
  /** Settings of git, as `NAME=VALUE`. They become arguments, so they hold no secret. */
  readonly config: readonly string[]
  /** What no message may repeat. */
  readonly secrets: readonly string[]
}

type Task = Pick<FetchTask<GitOrigin>, 'origin' | 'secret'>
type Settings = Omit<GitLogin, 'folder'> & { readonly files: Readonly<Record<string, string>> }

const FOLDER = /^constellation-git-(\d+)-/
/** The shell has its own printf, so the password is no argument of any process. */
const CREDENTIAL_HELPER = String.raw`!f() { test "$1" != get || printf 'username=%s\npassword=%s\n' "$LOGIN_USER" "$LOGIN_PASSWORD"; }; f`
export const PROXY_VARIABLES = ['https_proxy', 'HTTPS_PROXY', 'no_proxy', 'NO_PROXY']
/** With these, ssh trusts only the keys for `origin` in the file `known_hosts` of its working folder, and asks nothing. */
export const SSH_OPTIONS = [
  'BatchMode=yes',
  'StrictHostKeyChecking=yes',
  'HostKeyAlias=origin',
  'UserKnownHostsFile=known_hosts',
  'GlobalKnownHostsFile=/dev/null',
  'UpdateHostKeys=no',
  'CheckHostIP=no',
  'IdentitiesOnly=yes',
  'IdentityAgent=none',
  'PreferredAuthentications=publickey',
  // These also end an ssh that has outlived a killed agent.
  'ConnectTimeout=30',
  'ServerAliveInterval=30',
]

/** Calls `work` with a login, and removes its files afterwards. @throws SourceError `SRC_REFUSED` if the secret is of no use */
export async function withLogin<T>(
  task: Task,
  address: GitAddress,
  work: (login: GitLogin) => Promise<T>,
): Promise<T> {
  const { files, ...settings } = address.protocol === 'ssh' ? overSsh(task, address) : overHttp(task, address)
  // systemd gives the unit a folder in memory, and removes it when the agent stops.
  const parent = process.env.RUNTIME_DIRECTORY?.split(':')[0] || tmpdir()
  await removeLeftFolders(parent)
  const folder = await mkdtemp(join(parent, `constellation-git-${process.pid}-`))
  try {
    for (const [name, text] of Object.entries(files))
      await writeFile(join(folder, name), text, { mode: 0o600 })
    return await work({ folder, ...settings })
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

function overHttp({ origin, secret }: Task, { protocol, user: inUrl }: GitAddress): Settings {
  const proxies = PROXY_VARIABLES.flatMap((name) => (process.env[name] ? [[name, process.env[name]]] : []))
  const env = { ...Object.fromEntries(proxies), GIT_ALLOW_PROTOCOL: `https:${protocol}` }
  const files = origin.ca === null ? {} : { 'ca.pem': origin.ca }
  const config = [
    `http.extraHeader=${FETCH_HEADER}: 1`,
    // These also end a git that has outlived a killed agent.
    ...['http.lowSpeedLimit=1', 'http.lowSpeedTime=120'],
    ...(origin.ca === null ? [] : ['http.sslCAInfo=ca.pem', 'http.sslCAPath=.']),
  ]
  if (secret === null) return { files, env, config, secrets: [] }
  const password = passwordOf(secret, origin.secret)
  // GitHub wants this user for the tokens of apps. For other tokens, it and most servers take any.
  const user = inUrl ?? origin.user ?? 'x-access-token'
  return {
    files,
    env: { ...env, LOGIN_USER: user, LOGIN_PASSWORD: password },
    // git cannot be told to follow a redirect only within one host.
    config: [...config, `credential.helper=${CREDENTIAL_HELPER}`, 'http.followRedirects=false'],
    secrets: [Buffer.from(`${user}:${password}`).toString('base64'), password],
  }
}

function overSsh({ origin, secret }: Task, { user }: GitAddress): Settings {
  const hosts = parseHostKeys(origin.hostKeys.join('\n')).map((key) => `origin ${key}\n`)
  const command = [
    ...['ssh', '-F', '/dev/null', ...SSH_OPTIONS.flatMap((option) => ['-o', option])],
    ...(secret === null ? ['-o', 'PubkeyAuthentication=no'] : ['-i', 'key']),
    ...(user === null ? ['-l', origin.user ?? 'git'] : []),
  ]
  return {
    files: { known_hosts: hosts.join(''), ...(secret && { key: privateKeyOf(secret, origin.secret) }) },
    env: {
      GIT_ALLOW_PROTOCOL: 'ssh',
      GIT_SSH_VARIANT: 'ssh',
      GIT_SSH_COMMAND: command.map(shellQuote).join(' '),
    },
    config: [],
    secrets: [],
  }
}

function passwordOf(secret: Buffer, name: string | null): string {
  const password = decoded((bytes) => secretLine(bytes, name), secret)
  if (/^$|\p{Cc}/u.test(password))
    refuse(name, 'is not one line of text; store a token or a password in it, or use an ssh URL for a key')
  return password
}

/** ssh takes a key only with LF at the end of each line, the last one too. */
export function privateKeyOf(secret: Buffer, name: string | null): string {
  const text = decoded(decodeAscii, secret).replace(/^[ \t]+|[ \t]+$/gm, '')
  if (text.startsWith('PuTTY-User-Key-File'))
    refuse(name, 'is a key of PuTTY; convert it with: puttygen KEY.ppk -O private-openssh -o KEY')
  const [key, kind, body = ''] =
    /-----BEGIN ([A-Z ]*)PRIVATE KEY-----([\s\S]*?)-----END \1PRIVATE KEY-----/.exec(text) ?? []
  if (key === undefined)
    refuse(name, 'is no private key of ssh; store the file that begins with "-----BEGIN", not the .pub file')
  const isOpen =
    kind === 'OPENSSH '
      ? Buffer.from(body, 'base64').includes('openssh-key-v1\0\0\0\0\x04none')
      : !/^(-----BEGIN |Proc-Type: 4,)ENCRYPTED/m.test(key)
  if (!isOpen)
    refuse(name, "is a key with a passphrase; make one without: ssh-keygen -t ed25519 -N '' -f KEY")
  return `${key}\n`
}

/** Decodes a secret. Returns an empty text if `decode` throws, so that the caller can give advice that fits git. */
function decoded(decode: (bytes: Buffer) => string, secret: Buffer): string {
  try {
    return decode(secret)
  } catch {
    return ''
  }
}

function refuse(secret: string | null, why: string): never {
  throw new SourceError('SRC_REFUSED', `the secret ${secret === null ? '' : `"${secret}" `}${why}`)
}

/** An agent that was killed outside systemd has left its key. */
async function removeLeftFolders(parent: string): Promise<void> {
  for (const name of await readdir(parent).catch(() => [])) {
    const pid = FOLDER.exec(name)?.[1]
    if (pid === undefined || isOwnProcess(Number(pid))) continue
    const path = join(parent, name)
    if ((await lstat(path).catch(() => null))?.uid === process.getuid?.())
      await rm(path, { recursive: true, force: true })
  }
}

/** Whether a process of our own user has this id. If another user has the id now, the agent that had it has ended. */
function isOwnProcess(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

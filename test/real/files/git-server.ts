/** Real git repositories, served on loopback by `git http-backend` and by sshd. */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { type AddressInfo, createServer as createTcpServer, type Server, type Socket } from 'node:net'
import { userInfo } from 'node:os'
import { dirname, join } from 'node:path'
import { Transform } from 'node:stream'

const SSHD = '/usr/sbin/sshd'
const ENV = { PATH: process.env.PATH, HOME: '/nonexistent', GIT_CONFIG_NOSYSTEM: '1' }

/** Why these servers cannot run here; false if they can. */
export const LACKS_GIT = spawnSync('git', ['--version']).status !== 0 && 'git is not installed'
export const LACKS_SSHD = LACKS_GIT || (!existsSync(SSHD) && 'sshd is not installed')

/** The content of a file, a link, or null to remove it. */
type Written = string | Buffer | { readonly executable: string } | { readonly link: string } | null

/** A repository with a working tree and the branch `main`. */
export class Repository {
  readonly folder: string

  constructor(folder: string, ...initFlags: string[]) {
    this.folder = folder
    mkdirSync(folder, { recursive: true })
    this.git('init', '--quiet', '--initial-branch=main', ...initFlags)
  }

  git(...args: string[]): string {
    const settings = ['user.name=Test', 'user.email=test@example.com', 'gc.auto=0', 'core.fsync=none']
    const all = [...settings.flatMap((setting) => ['-c', setting]), ...args]
    return execFileSync('git', all, { cwd: this.folder, env: ENV, encoding: 'utf8', stdio: 'pipe' }).trim()
  }

  /** Changes these files and leaves the others. Answers the commit. */
  commit(files: Readonly<Record<string, Written>>, ...flags: string[]): string {
    for (const [name, content] of Object.entries(files)) {
      const path = join(this.folder, name)
      rmSync(path, { recursive: true, force: true })
      if (content === null) continue
      mkdirSync(dirname(path), { recursive: true })
      if (typeof content === 'string' || Buffer.isBuffer(content)) writeFileSync(path, content)
      else if ('link' in content) symlinkSync(content.link, path)
      else writeFileSync(path, content.executable, { mode: 0o755 })
    }
    this.git('add', '--all')
    this.git('commit', '--quiet', '--allow-empty', '--message=Change', ...flags)
    return this.git('rev-parse', 'HEAD')
  }
}

/** A server for the repositories below one folder. */
export interface GitServer {
  /** Of the repository in this folder below the root. */
  url(name: string): string
  /** From now on each answer over HTTP, or each connection of ssh, is cut or falls silent after so many bytes. */
  fault: { readonly kind: 'cut' | 'stall'; readonly afterBytes: number } | null
  /** How many bytes it has sent. */
  sentBytes: number
  /** How many connections are open. */
  connections(): number
  stop(): Promise<void>
}

interface HttpOptions {
  /** `USER:PASSWORD` that it demands. */
  readonly login?: string
  readonly tls?: { readonly key: Buffer; readonly cert: Buffer }
  /** Sees each request first, and answers true if it has dealt with it. */
  readonly intercept?: (request: IncomingMessage, response: ServerResponse) => boolean
}

/** `git http-backend` behind a small CGI server. `requests` has the method and the URL of each request. */
export async function serveGitOverHttp(
  root: string,
  { login, tls, intercept }: HttpOptions = {},
): Promise<GitServer & { readonly requests: string[] }> {
  const answer = (request: IncomingMessage, response: ServerResponse): void => {
    served.requests.push(`${request.method} ${request.url}`)
    if (intercept?.(request, response)) return
    if (login && request.headers.authorization !== `Basic ${Buffer.from(login).toString('base64')}`) {
      response.writeHead(401, { 'www-authenticate': 'Basic realm="git"' }).end()
      return
    }
    const { pathname, search } = new URL(request.url ?? '', 'http://localhost')
    const env = {
      ...ENV,
      GIT_PROJECT_ROOT: root,
      GIT_HTTP_EXPORT_ALL: '1',
      GIT_PROTOCOL: request.headers['git-protocol']?.toString(),
      PATH_INFO: decodeURIComponent(pathname),
      QUERY_STRING: search.slice(1),
      REQUEST_METHOD: request.method,
      CONTENT_TYPE: request.headers['content-type'],
      HTTP_CONTENT_ENCODING: request.headers['content-encoding'],
    }
    const backend = spawn('git', ['http-backend'], { env, stdio: ['pipe', 'pipe', 'ignore'] })
    request.pipe(backend.stdin.on('error', () => {}))
    response.once('close', () => backend.stdout.destroy())
    backend.stdout.pipe(cgiBody(response)).pipe(faulty(served, request.socket)).pipe(response)
  }
  const { port, ...rest } = await listen(tls ? createTlsServer(tls, answer) : createServer(answer))
  const url = (name: string) => `${tls ? 'https://localhost' : 'http://127.0.0.1'}:${port}/${name}`
  const served = { url, fault: null, sentBytes: 0, requests: [] as string[], ...rest }
  return served
}

/**
 * A real sshd for each connection, which lets the user of this process in with `privateKey`. Like that of Debian, it keeps git to
 * the first version of its protocol. `keys` is a folder for its files; `hostKey` is `TYPE BASE64`.
 */
export async function serveGitOverSsh(
  root: string,
  keys: string,
): Promise<GitServer & { readonly hostKey: string; readonly privateKey: string; readonly port: number }> {
  mkdirSync(keys, { recursive: true })
  const [host, client] = [makeKey(join(keys, 'host')), makeKey(join(keys, 'client'))]
  // As root, sshd wants the folder that its service would have made.
  if (process.getuid?.() === 0) mkdirSync('/run/sshd', { recursive: true, mode: 0o755 })
  const settings = [
    `HostKey=${join(keys, 'host')}`,
    `AuthorizedKeysFile=${join(keys, 'client.pub')}`,
    'Subsystem=sftp internal-sftp',
    ...['StrictModes=no', 'UsePAM=no', 'PasswordAuthentication=no', 'KbdInteractiveAuthentication=no'],
  ]
  const args = ['-i', '-e', '-f', '/dev/null', ...settings.flatMap((setting) => ['-o', setting])]
  const server = createTcpServer({ noDelay: true }, (socket) => {
    const sshd = spawn(SSHD, args, { stdio: ['pipe', 'pipe', 'ignore'] })
    socket.pipe(sshd.stdin.on('error', () => {}))
    sshd.stdout.pipe(faulty(served, socket)).pipe(socket)
    const end = () => {
      for (const stream of [socket, sshd.stdin, sshd.stdout]) stream.destroy()
    }
    socket.once('end', end).once('close', end)
  })
  const listening = await listen(server)
  const url = (name: string) => `ssh://${userInfo().username}@127.0.0.1:${listening.port}${join(root, name)}`
  const proofs = { hostKey: host.publicKey, privateKey: client.privateKey }
  const served = { url, fault: null, sentBytes: 0, ...proofs, ...listening }
  return served
}

/** Writes a key of ssh to `path` and `path.pub`: Ed25519 without a passphrase, unless the flags of ssh-keygen say otherwise. */
export function makeKey(path: string, ...flags: string[]): { privateKey: string; publicKey: string } {
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', ...flags, '-f', path])
  chmodSync(path, 0o600)
  return { privateKey: readFileSync(path, 'utf8'), publicKey: readFileSync(`${path}.pub`, 'utf8').trim() }
}

async function listen(server: Server): Promise<Pick<GitServer, 'connections' | 'stop'> & { port: number }> {
  const sockets = new Set<Socket>()
  server.on('connection', (socket: Socket) => {
    sockets.add(socket.on('error', () => {}).once('close', () => sockets.delete(socket)))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    connections: () => sockets.size,
    stop: async () => {
      for (const socket of sockets) socket.destroy()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}

/** Counts the bytes, and applies the fault that the server had when the answer began. */
function faulty(server: Pick<GitServer, 'fault' | 'sentBytes'>, socket: Socket): Transform {
  const { fault } = server
  let left = fault?.afterBytes ?? Number.POSITIVE_INFINITY
  return new Transform({
    transform(chunk: Buffer, _encoding, next) {
      const piece = chunk.subarray(0, Math.min(left, chunk.length))
      left -= piece.length
      server.sentBytes += piece.length
      if (piece.length > 0) this.push(piece)
      if (piece.length === chunk.length) next()
      else if (fault?.kind === 'cut') setImmediate(() => socket.destroySoon())
    },
  })
}

/** Moves the headers of a CGI answer into the response, and passes on its body. */
function cgiBody(response: ServerResponse): Transform {
  let head: Buffer | null = Buffer.alloc(0)
  return new Transform({
    transform(chunk: Buffer, _encoding, next) {
      if (head === null) return next(null, chunk)
      const all: Buffer = Buffer.concat([head, chunk])
      const end = all.indexOf('\r\n\r\n')
      head = end < 0 ? all : null
      if (end < 0) return next()
      for (const line of all.toString('latin1', 0, end).split('\r\n')) {
        const [name = '', value = ''] = line.split(': ')
        if (name === 'Status') response.statusCode = Number.parseInt(value, 10)
        else response.setHeader(name, value)
      }
      next(null, all.subarray(end + 4))
    },
  })
}

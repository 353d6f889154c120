import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { takesConnections } from '../../../runtime/takes-connections.ts'
import { Repository, serveGitOverHttp } from '../../../test/real/files/git-server.ts'
import { reservePorts } from '../../../test/real/ports.ts'
import { until } from '../../../test/until.ts'
import type { Run, Scene } from './scene.ts'

/** One way to bring a folder to another place. */
export interface Way {
  readonly name: string
  /** Where the files arrive. */
  readonly target: string
  /** What comes before the clock starts. */
  prepare?(): Promise<unknown>
  start(): Run
  /** Bytes that it has put on the wire so far, unless its command tells them. */
  bytes?(): Promise<number>
}

/** Starts an sshd on loopback with the default ciphers. Answers the command that logs in there. */
export async function startSshd(scene: Scene): Promise<readonly string[]> {
  const file = (name: string): string => scene.path(`ssh-${name}`)
  const options = (...list: string[]): string[] => list.flatMap((option) => ['-o', option])
  const ports = reservePorts()
  process.on('exit', () => ports.release())
  const port = await ports.next()
  // Started by root, sshd insists on this folder, which otherwise its unit makes.
  if (userInfo().uid === 0) mkdirSync('/run/sshd', { recursive: true, mode: 0o755 })
  for (const key of ['host', 'user'])
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', file(key)])
  writeFileSync(file('known'), `[127.0.0.1]:${port} ${readFileSync(file('host.pub'))}`)
  scene.run([
    ...['/usr/sbin/sshd', '-D', '-e', '-f', '/dev/null', '-h', file('host'), '-p', String(port)],
    ...options('ListenAddress=127.0.0.1', `AuthorizedKeysFile=${file('user.pub')}`, 'StrictModes=no'),
    ...options('PasswordAuthentication=no', 'KbdInteractiveAuthentication=no', 'PidFile=none', 'UsePAM=no'),
    // The start-up files of this user's shell are no cost of rsync.
    ...options(`SetEnv=HOME=${scene.path()}`),
  ])
  await until(() => takesConnections({ host: '127.0.0.1', port }, 1000), { why: 'sshd listens' })
  return [
    ...['ssh', '-F', '/dev/null', '-i', file('user'), '-p', String(port)],
    ...options(`UserKnownHostsFile=${file('known')}`, 'BatchMode=yes', 'IdentitiesOnly=yes'),
  ]
}

/** `rsync -a --delete`, through `ssh` or else on this host. Its `--stats` leave out the bytes of ssh. */
export function rsync(scene: Scene, folder: string, ssh: readonly string[] | null): Way {
  const target = `${folder}-rsync${ssh ? '-ssh' : ''}`
  const to = ssh ? ['-e', ssh.join(' '), `${folder}/`, `127.0.0.1:${target}`] : [`${folder}/`, target]
  return {
    name: ssh ? 'rsync over ssh' : 'rsync, local',
    target,
    start: () => scene.run(['rsync', '-a', '--delete', '--stats', '--no-human-readable', ...to]),
  }
}

/** `files push` to one agent, and `files sync` on another. */
export async function push(scene: Scene, name: string, folder: string): Promise<Way> {
  const { sender } = scene.seats
  // So that `files sync` already waits when the first files come.
  mkdirSync(`${folder}-empty`)
  await scene.files(sender, ['push', name, `${folder}-empty`, '--allow-empty']).ended
  return {
    name: '`files push`',
    start: () => scene.files(sender, ['push', name, folder]),
    ...synced(scene, name),
  }
}

/** `files fetch` of a repository over HTTP, and `files sync` as above. The commit is made before the clock starts. */
export async function git(scene: Scene, name: string, folder: string): Promise<Way & AsyncDisposable> {
  const { sender } = scene.seats
  const repository = new Repository(scene.path(`${name}.git`))
  repository.commit({ first: 'So that `files sync` already waits.' })
  const server = await serveGitOverHttp(scene.path())
  await scene.files(sender, ['add', name, server.url(`${name}.git`), '--every', 'never']).ended
  const { target, bytes } = synced(scene, name)
  return {
    name: 'git, `files fetch`',
    target,
    async prepare() {
      repository.git(`--work-tree=${folder}`, 'add', '--all')
      repository.git('commit', '--quiet', '--allow-empty', '--message=Change')
    },
    start: () => scene.files(sender, ['fetch', name]),
    bytes: async () => (await bytes()) + server.sentBytes,
    [Symbol.asyncDispose]: server.stop,
  }
}

function synced(scene: Scene, name: string): Required<Pick<Way, 'target' | 'bytes'>> {
  scene.files(scene.seats.receiver, ['sync', name, scene.path(`${name}-synced`)])
  return {
    target: scene.path(`${name}-synced`, 'current'),
    bytes: async () => scene.apiBytes + (await scene.meshBytes()),
  }
}

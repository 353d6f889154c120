/** Origins on real servers whose files keep changing, and which can break off. */
import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readdir, readFile, realpath } from 'node:fs/promises'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join, relative } from 'node:path'
import type { Test } from 'tap'
import { type GitServer, LACKS_SSHD, Repository, serveGitOverHttp, serveGitOverSsh } from './git-server.ts'
import { S3Server, s3Unavailable } from './s3-server.ts'

export const ORIGINS_MISSING = LACKS_SSHD || s3Unavailable()
const FILES = 16

type Edits = Record<string, Buffer<ArrayBuffer> | null>

export interface ChangingOrigin {
  readonly name: string
  /** For `files add`. */
  readonly flags: readonly string[]
  readonly secret: string
  /** Every tree that it has held, as `readTree` gives it. */
  readonly states: readonly string[]
  /** Writes three files and removes one. */
  change(): Promise<void>
  /** Cuts each connection after so many bytes; null ends that. */
  cutAfter(bytes: number | null): void
  stop(): Promise<void>
}

/** Resolves `current` once, and answers a fingerprint of the files below it; null without that link. */
export async function readTree(folder: string): Promise<string | null> {
  const release = await realpath(join(folder, 'current')).catch(() => null)
  if (release === null) return null
  const tree = new Map<string, Buffer>()
  for (const entry of await readdir(release, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    if (!entry.isDirectory()) tree.set(relative(release, path), await readFile(path))
  }
  return fingerprint(tree)
}

/** git over ssh, git over HTTP, and S3, each with credentials and some files. */
export async function startOrigins(t: Test, root: string, random: () => number): Promise<ChangingOrigin[]> {
  const git = (name: string, server: GitServer, secret: string, ...flags: string[]) => {
    const repository = new Repository(join(root, name))
    const cutAfter = (afterBytes: number | null) => {
      server.fault = afterBytes === null ? null : { kind: 'cut', afterBytes }
    }
    const origin = { name, secret, flags: [server.url(name), '--git', ...flags], cutAfter, stop: server.stop }
    return changing(
      origin,
      random,
      (edits) => [edits],
      (edits) => repository.commit(edits),
    )
  }
  const password = randomBytes(12).toString('hex')
  const ssh = await serveGitOverSsh(root, join(root, 'keys'))
  t.teardown(ssh.stop)
  const http = await serveGitOverHttp(root, { login: `deploy:${password}` })
  t.teardown(http.stop)
  const s3 = await S3Server.start(['site'])
  t.teardown(() => s3.stop())
  const { port, ...line } = await cuttingProxy(s3.port)
  t.teardown(line.stop)
  const flags = ['s3://site/web/', '--endpoint', `http://127.0.0.1:${port}`, '--user', s3.accessKey]
  return Promise.all([
    git('ssh', ssh, ssh.privateKey, '--host-key', ssh.hostKey),
    git('http', http, password, '--user', 'deploy'),
    changing(
      { name: 's3', secret: s3.secretKey, flags, ...line },
      random,
      // A bucket changes one object at a time, so each of those steps is a state that a host may show.
      (edits) => Object.entries(edits).map(([path, content]) => ({ [path]: content })),
      async (edits) => {
        for (const [path, content] of Object.entries(edits))
          await (content === null ? s3.delete('site', `web/${path}`) : s3.put('site', `web/${path}`, content))
      },
    ),
  ])
}

async function changing(
  origin: Omit<ChangingOrigin, 'states' | 'change'>,
  random: () => number,
  stepsOf: (edits: Edits) => readonly Edits[],
  write: (edits: Edits) => unknown,
): Promise<ChangingOrigin> {
  const tree = new Map<string, Buffer>()
  const states: string[] = []
  const pathOf = (i: number) => `folder ${i % 3}/file-${i}`
  const anyPath = () => pathOf(Math.floor(random() * FILES))
  const content = () => randomBytes(1 + Math.floor(random() ** 4 * 300_000))
  const apply = async (edits: Edits) => {
    for (const step of stepsOf(edits)) {
      for (const [path, bytes] of Object.entries(step))
        void (bytes === null ? tree.delete(path) : tree.set(path, bytes))
      states.push(fingerprint(tree))
      await write(step)
    }
  }
  await apply(Object.fromEntries(Array.from({ length: FILES }, (_, i) => [pathOf(i), content()])))
  // The index comes first, so that no state equals an earlier one.
  const change = () =>
    apply({ index: content(), [anyPath()]: null, [anyPath()]: content(), [anyPath()]: content() })
  return { ...origin, states, change }
}

function fingerprint(tree: ReadonlyMap<string, Buffer>): string {
  return hash(
    'sha256',
    Array.from(tree, ([path, content]) => `${path} ${hash('sha256', content)}`)
      .sort()
      .join('\n'),
  )
}

async function cuttingProxy(target: number) {
  let limit: number | null = null
  const sockets = new Set<Socket>()
  const server = createServer((client) => {
    const upstream = connect(target, '127.0.0.1')
    for (const socket of [client, upstream])
      sockets.add(socket.on('error', () => {}).once('close', () => sockets.delete(socket)))
    client.once('close', () => upstream.destroy()).pipe(upstream)
    let sent = 0
    upstream.once('close', () => client.end())
    upstream.on('data', (chunk: Buffer) => {
      const piece = limit === null ? chunk : chunk.subarray(0, Math.max(0, limit - sent))
      sent += piece.length
      client.write(piece)
      if (piece.length < chunk.length) upstream.destroy()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    cutAfter(bytes: number | null) {
      limit = bytes
    },
    async stop() {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { entriesOf, hashOf } from '../../../../../providers/sources/manifest.ts'
import type { FetchTask } from '../../../../../providers/sources/origins/fetcher.ts'
import { fetchGit } from '../../../../../providers/sources/origins/git/fetch.ts'
import { FetchedTree, type KnownFiles } from '../../../../../providers/sources/origins/tree.ts'
import type { GitOrigin, OriginCredentials } from '../../../../../providers/sources/source.ts'
import { Repository, serveGitOverHttp, serveGitOverSsh } from '../../../../real/files/git-server.ts'

type Origin = GitOrigin & OriginCredentials
type Given = Partial<Pick<FetchTask<GitOrigin>, 'stamp' | 'bytesMax' | 'signal' | 'folder'>> & {
  readonly secret?: string | Buffer
  readonly patience?: Parameters<typeof fetchGit>[1]
}

export function originOf(url: string, more: Partial<Origin> = {}): Origin {
  return {
    kind: 'git',
    url,
    ref: null,
    path: null,
    hostKeys: [],
    secret: null,
    user: null,
    ca: null,
    ...more,
  }
}

/** A repository "site", the folder of a fetcher, and a folder for logins, all of which end with the test. */
export function sceneOf(t: Test, ...initFlags: string[]) {
  const top = mkdtempSync(join(tmpdir(), 'git-origin-'))
  const [root, folder, runtime] = [join(top, 'served'), join(top, 'fetcher'), join(top, 'run time%h')]
  for (const path of [folder, runtime]) mkdirSync(path)
  setEnv(t, { RUNTIME_DIRECTORY: runtime })
  t.teardown(() => rmSync(top, { recursive: true, force: true }))
  const blobs = new Map<string, Buffer>()
  const known: KnownFiles = new Map()
  const stopped = <T extends { stop(): Promise<void> }>(server: T): T => {
    t.teardown(server.stop)
    return server
  }

  /** Null if unchanged. `files` has `x:` before what is executable and `-> ` before a link; `read` counts the blobs that were read. */
  const fetch = async (origin: Origin, { secret, patience, ...given }: Given = {}) => {
    let read = 0
    const add = async (content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>) => {
      const blob = Buffer.concat(await Array.fromAsync(content))
      blobs.set(hashOf(blob), blob)
      read += 1
      return { hash: hashOf(blob), bytes: blob.length }
    }
    const tree = new FetchedTree({ add }, known, given.bytesMax ?? 2 ** 30)
    const job = {
      stamp: null,
      folder,
      bytesMax: 2 ** 30,
      signal: new AbortController().signal,
      tree,
      ...given,
    }
    const login =
      secret === undefined
        ? { origin, secret: null }
        : { origin: { ...origin, secret: 'login' }, secret: Buffer.from(secret) }
    const fetched = await fetchGit({ ...job, ...login }, patience)
    if (fetched === null) return null
    const files: Record<string, string> = {}
    for (const entry of entriesOf(await tree.manifest())) {
      if (entry.kind === 'link') files[entry.path] = `-> ${entry.target}`
      if (entry.kind === 'file')
        files[entry.path] = `${entry.isExecutable ? 'x:' : ''}${blobs.get(entry.hash)?.toString('latin1')}`
    }
    return { ...fetched, files, read }
  }

  return {
    top,
    root,
    folder,
    runtime,
    known,
    fetch,
    site: new Repository(join(root, 'site'), ...initFlags),
    overHttp: (options?: Parameters<typeof serveGitOverHttp>[1]) =>
      serveGitOverHttp(root, options).then(stopped),
    overSsh: () => serveGitOverSsh(root, join(top, 'keys')).then(stopped),
  }
}

/** Until the test ends. */
export function setEnv(t: Test, variables: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(variables)) {
    const before = process.env[name]
    process.env[name] = value
    t.teardown(() => {
      if (before === undefined) delete process.env[name]
      else process.env[name] = before
    })
  }
}

/** The paths of all files below a folder. */
export function filesBelow(folder: string): readonly string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
}

/** The arguments of each living process whose home is below this folder: git, and all that it has started. */
export function processesIn(runtime: string): readonly string[] {
  return readdirSync('/proc').flatMap((pid) => {
    try {
      const isOurs = readFileSync(`/proc/${pid}/environ`, 'utf8').includes(`HOME=${runtime}/`)
      return isOurs ? [readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ')] : []
    } catch {
      return []
    }
  })
}

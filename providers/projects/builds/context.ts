import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { lstat, readdir, readlink, stat } from 'node:fs/promises'
import { join, posix, sep } from 'node:path'
import dockerignore from '@balena/dockerignore'
import { messageOf } from '../../../runtime/errors.ts'
import { readIfThere } from '../../../runtime/read.ts'
import { TAR_END, tarHeader, tarPadding } from '../../../runtime/tar-header.ts'
import { compareText } from '../../../runtime/text.ts'
import { refusal } from '../spec/collecting/disk.ts'
import type { BuildDefinition } from './definitions.ts'

/** The texts that steer a build. They may lie outside its context. */
export interface BuildFiles {
  readonly dockerfile: string
  readonly dockerignore: string
}

/** Its types describe an ES module, but it is CommonJS. */
const createRules = dockerignore as unknown as typeof dockerignore.default
const TYPE = { file: '0', link: '2', folder: '5', longName: 'L', longTarget: 'K' } as const
const TEXT_BYTES_MAX = 256 * 1024

/** Reads the Dockerfile, and its own ignore file or else that of the context. @throws ProjectError `PRJ_REFUSED` */
export async function buildFilesOf({ where, context, dockerfile }: BuildDefinition): Promise<BuildFiles> {
  const read = async (path: string): Promise<string | undefined> => {
    const bytes = await readIfThere(path).catch((error) =>
      Promise.reject(refusal(where, `cannot read "${path}": ${messageOf(error)}`, '')),
    )
    if (bytes !== null && bytes.length > TEXT_BYTES_MAX)
      throw refusal(where, `"${path}" has more than 256 KiB`, 'shorten it')
    return bytes?.toString().replace(/^\ufeff/, '')
  }
  if (!(await stat(context).catch(() => null))?.isDirectory())
    throw refusal(where, `there is no folder "${context}"`, 'correct the context of the build')
  const general = (await read(join(context, '.dockerignore'))) ?? ''
  if ('text' in dockerfile) return { dockerfile: dockerfile.text, dockerignore: general }
  const text = await read(dockerfile.path)
  if (text === undefined)
    throw refusal(where, `there is no "${dockerfile.path}"`, 'create it, or name another with "dockerfile:"')
  return { dockerfile: text, dockerignore: (await read(`${dockerfile.path}.dockerignore`)) ?? general }
}

/** A hash, in hex, of all on this machine that goes into a build. Times and owners do not count. @throws as `archiveOf` */
export async function sourceHashOf(definition: BuildDefinition): Promise<string> {
  const files = await buildFilesOf(definition)
  const { pull: _, noCache: __, ...flags } = definition.flags
  const hash = createHash('sha256').update(JSON.stringify([files, flags]))
  for await (const chunk of archiveOf(definition, files)) hash.update(chunk)
  return hash.digest('hex')
}

/** The context as a tar file, without what is ignored. It follows no link. @throws ProjectError `PRJ_REFUSED` */
export async function* archiveOf(
  { where, context }: BuildDefinition,
  files: BuildFiles,
): AsyncGenerator<Uint8Array> {
  try {
    for await (const path of pathsOf(context, files.dockerignore)) yield* entryOf(join(context, path), path)
  } catch (error) {
    throw refusal(
      where,
      `cannot read the context: ${messageOf(error)}`,
      'list in .dockerignore what the build does not need',
    )
  }
  yield TAR_END
}

/** In a fixed order, each folder before its content. */
function pathsOf(context: string, patterns: string): AsyncGenerator<string> {
  // The library would take these characters for those of a regular expression, which Docker has stopped doing.
  const literal = patterns.replace(/\\.|\[.*?\]|[+()|{}]/g, (found) =>
    found.length > 1 ? found : `[${found}]`,
  )
  const rules = createRules({ ignorecase: false }).add(literal)
  const exceptions = [...patterns.matchAll(/^[ \t]*!(.+)/gm)].map(([, pattern = '']) =>
    posix.join('/', pattern.trim()),
  )
  const mayHaveException = (folder: string): boolean =>
    exceptions.some((pattern) => {
      const [start = ''] = pattern.split(/[*?[\\]/)
      const isDeeper = pattern.includes('**') || pattern.split('/').length > folder.split('/').length + 1
      return isDeeper && (start.startsWith(`/${folder}/`) || `/${folder}/`.startsWith(start))
    })
  const walk = async function* (folder: string): AsyncGenerator<string> {
    const entries = await readdir(join(context, folder), { withFileTypes: true })
    for (const entry of entries.sort((a, b) => compareText(a.name, b.name))) {
      const path = posix.join(folder, entry.name)
      let isLeftOut = rules.ignores(path)
      if (!isLeftOut) yield path
      if (!entry.isDirectory() || (isLeftOut && !mayHaveException(path))) continue
      for await (const inner of walk(path)) {
        if (isLeftOut) yield path
        isLeftOut = false
        yield inner
      }
    }
  }
  return walk('')
}

async function* entryOf(file: string, path: string): AsyncGenerator<Uint8Array> {
  const stats = await lstat(file)
  // Windows has no bit for programs, so Docker sets it on all files there.
  const mode = process.platform === 'win32' ? 0o755 : stats.mode & 0o777
  // The agent must be able to delete what it has unpacked.
  if (stats.isDirectory()) yield headerOf(path, 0, TYPE.folder, mode | 0o700)
  if (stats.isSymbolicLink())
    yield headerOf(path, 0, TYPE.link, 0o777, (await readlink(file)).replaceAll(sep, '/'))
  if (!stats.isFile()) return
  yield headerOf(path, stats.size, TYPE.file, mode)
  let missing = stats.size
  for await (const chunk of missing > 0 ? createReadStream(file, { end: stats.size - 1 }) : []) {
    missing -= chunk.length
    yield chunk
  }
  if (missing > 0) throw new Error(`"${file}" has changed while it was read`)
  yield tarPadding(stats.size)
}

/** A text that does not fit into the header goes before it, as with GNU tar. */
function headerOf(path: string, size: number, type: string, mode: number, target = ''): Buffer {
  const before: Uint8Array[] = []
  const fitted = (text: string, kind: string): string => {
    if (/^[ -~]{0,99}$/.test(text)) return text
    const bytes = Buffer.from(`${text}\0`)
    before.push(tarHeader('././@LongLink', bytes.length, 0, { type: kind }), bytes, tarPadding(bytes.length))
    return 'long'
  }
  const header = tarHeader(fitted(path, TYPE.longName), size, 0, {
    type,
    mode,
    linkTo: fitted(target, TYPE.longTarget),
  })
  return Buffer.concat([...before, header])
}

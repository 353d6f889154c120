import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { quoted } from '../../../../providers/sources/entry.ts'
import { buildManifest, type Manifest } from '../../../../providers/sources/manifest.ts'
import { short } from '../../../../providers/sources/source.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { counted } from '../../../../runtime/words.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { CliIo } from '../../../cli/io.ts'
import { ProgressLines } from '../../../cli/transfer/progress.ts'
import { onAllHosts, onTwoHosts } from '../cli/goals.ts'
import { watchSource } from '../cli/watch.ts'
import { excluding } from './exclude.ts'
import { cacheFileOf, HashCache } from './hash-cache.ts'
import { checkSize } from './limits.ts'
import { entriesIn, scan } from './scan.ts'
import { askTerms, type UploadResult, upload } from './upload.ts'
import { topOf, walk } from './walk.ts'

export interface PushOptions extends ClientOptions {
  readonly exclude?: readonly string[]
  readonly allowEmpty?: boolean
  readonly dryRun?: boolean
  readonly detach?: boolean
}

const PROGRESS_MS = 2000
const CHANGES_SHOWN = 20

/** `constellation files push`. @throws CliError; SourceError that names what cannot be pushed */
export async function runPush(io: CliIo, name: string, given: string, options: PushOptions): Promise<void> {
  const top = topOf(given)
  refuseSyncFolder(given)
  const api = await connect(options, io)
  const terms = await askTerms(api, name)
  const startedMs = Date.now()
  const walking = progressOf(io)
  const found = walk(top, excluding(options.exclude ?? []), (files) => walking.at(`Found ${files} files`))
  if (found.files.length === 0 && found.others.every(({ kind }) => kind === 'folder') && !options.allowEmpty)
    throw new CliError(
      'CLI_FAILED',
      `${quoted(given)} has no files${options.exclude ? ' but excluded ones' : ''}, so every host would lose all of "${name}"; if you mean that, add --allow-empty`,
    )
  checkSize(found.bytes, terms.bytesMax)
  const cache = new HashCache(cacheFileOf(top, io.env))
  const reading = counting(io, 'Read')
  const folder = scan(top, found, cache, (bytes) => reading(bytes, found.bytes))
  let manifest: Manifest
  let pushed: UploadResult
  try {
    manifest = await buildManifest(entriesIn(folder))
    const onProgress = counting(io, 'Sent')
    pushed = await upload(
      { api, name, folder, manifest, isDryRun: options.dryRun === true, onProgress },
      terms.pages,
    )
  } finally {
    // Only now, so that the hosts do not wait for it.
    if (folder.filesRead > 0) cache.save(folder.files, folder.hashes, startedMs)
  }
  const push = { id: manifest.id, files: manifest.files, bytes: manifest.bytes, ...pushed }
  if (options.json !== true)
    io.print(linesOf(name, manifest, pushed, options.dryRun ? Infinity : CHANGES_SHOWN))
  if (!options.dryRun)
    await watchSource(io, api, name, options, { push }, options.detach ? onTwoHosts : onAllHosts)
  else if (options.json === true) io.writeJson({ push })
}

function progressOf(io: CliIo): ProgressLines {
  return new ProgressLines({
    everyMs: PROGRESS_MS,
    now: () => performance.now(),
    print: (line) => io.note(line),
  })
}

/** Its time runs from the first call, so a short step after a long one says nothing. */
function counting(io: CliIo, verb: string): (bytes: number, bytesInAll: number) => void {
  let progress: ProgressLines | undefined
  return (bytes, bytesInAll) => {
    progress ??= progressOf(io)
    progress.at(`${verb} ${sizeText(bytes)} of ${sizeText(bytesInAll)}`)
  }
}

function linesOf(
  name: string,
  manifest: Manifest,
  pushed: UploadResult,
  shownMax: number,
): readonly string[] {
  const { added, changed, removed, source } = pushed
  const revision = `${short(manifest.id)} (${counted(manifest.files, 'file')}, ${sizeText(manifest.bytes)})`
  const sent = sizeText(pushed.upload.bytes)
  if (source === 'unchanged')
    return [
      `No change: "${name}" is at ${revision}${pushed.upload.files > 0 ? `; sent ${sent} that this host had lost` : ''}`,
    ]
  const shown = pushed.changes.slice(0, shownMax).map(({ path, change }) => `${change.padEnd(7)}  ${path}`)
  const more = added + changed + removed - shown.length
  const counts = `${added} added, ${changed} changed, ${removed} removed`
  return [
    ...shown,
    ...(more > 0 ? [`and ${more} more`] : []),
    source === null
      ? `Would push ${revision} to "${name}": ${counts}; ${sent} to send`
      : `${source === 'added' ? `Created "${name}" with ${revision}` : `Pushed ${revision} to "${name}"`}: ${counts}; sent ${sent}`,
  ]
}

/** A push of a folder of `files sync` would nest all its releases, and its state, in the source. @throws CliError */
function refuseSyncFolder(folder: string): void {
  if (!['.constellation', 'releases'].every((name) => existsSync(join(folder, name)))) return
  throw new CliError(
    'CLI_FAILED',
    `${quoted(folder)} is a folder of \`files sync\`, with all its releases; its files are in ${quoted(join(folder, 'current'))}`,
  )
}

/* `rsync` with the options of the helper for pools, and the `find` that lists files for it. */

import { basename, dirname } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Inode } from '../../kernel/file-system.ts'
import type { Process } from '../../kernel/process.ts'
import { complain } from '../complaints.ts'
import type { Form } from '../forms.ts'
import { applyMetadata, type Entry, entriesOf, inodeAt, put, remove, walk } from './entries.ts'

const RSYNC =
  'rsync --archive --hard-links --acls --xattrs --sparse --numeric-ids --force --modify-window=-1 --info=progress2 --no-human-readable --outbuf=N FILTER FILTER'
const EXIT = { fileError: 11, partial: 23 }

interface Pass {
  readonly deletes?: boolean
  readonly ignoresTimes?: boolean
  /** The standard input lists the files. */
  readonly readsList?: boolean
}

/** rsync takes a file of the same size and time for equal, whatever its content. */
function seemsEqual(found: Inode | undefined, { kind, size, modifiedMs, linkedTo }: Entry): found is Inode {
  const isPlain = kind === 'file' && linkedTo === null
  return isPlain && found?.kind === kind && found.size === size && found.modifiedMs === modifiedMs
}

function treeAt({ files, host }: Process, path: string): Inode {
  const root = files.find(path, 'lstat')
  for (const [inner, inode] of walk(root))
    if (inode !== root && files.mounts.on(inode))
      host.world.refuse(`a copy across the mount ${path}/${inner}`)
  return root
}

async function copy(process: Process, from: string, to: string, pass: Pass): Promise<number> {
  const all = entriesOf(treeAt(process, from))
  const isFolder = from.endsWith('/')
  const root = isFolder ? treeAt(process, to) : process.files.find(dirname(to), 'lstat')
  const listed = pass.readsList ? (await text(process.stdin)).split('\0') : null
  const isWanted = (path: string): boolean =>
    listed?.some((each) => `${each}/`.startsWith(`${path}/`)) ?? true
  if (pass.deletes) for (const [path] of [...walk(root)]) if (!all.has(path)) remove(root, path)
  let bytes = 0
  for (const [own, entry] of [...all].filter(([path]) => isWanted(path))) {
    const path = isFolder ? own : `./${basename(to)}`
    const found = inodeAt(root, path)
    if (!pass.ignoresTimes && seemsEqual(found, entry)) {
      applyMetadata(found, entry)
      continue
    }
    try {
      await put(root, path, entry)
    } catch (error) {
      complain(process, `[receiver] write failed on "${path}"`, error)
      return EXIT.fileError
    }
    if (entry.linkedTo === null) bytes += entry.size
    process.stdout.write(`\r ${bytes} 100%`)
  }
  const missing = listed?.find((path) => !all.has(path))
  if (missing === undefined) return 0
  process.stderr.write(`rsync: [sender] link_stat "${missing}" failed: No such file or directory (2)\n`)
  return EXIT.partial
}

function passOf(pass: Pass): Form {
  return (process, _btrfsFilter, _systemFilter, from, to) => copy(process, from, to, pass)
}

/** The programs that copy between a pool and its host. */
export const COPY_FORMS: Readonly<Record<string, Form>> = {
  [`${RSYNC} --delete FROM TO`]: passOf({ deletes: true }),
  [`${RSYNC} --ignore-times FROM TO`]: passOf({ ignoresTimes: true }),
  [`${RSYNC} --delete --ignore-times FROM TO`]: passOf({ deletes: true, ignoresTimes: true }),
  [`${RSYNC} --ignore-times --from0 --files-from=- FROM TO`]: passOf({ ignoresTimes: true, readsList: true }),
  'find . -type f -printf FORMAT'(process, format) {
    if (format !== '%C@ %i %p\\0') process.host.world.refuse(`find -printf ${format}`)
    for (const [path, { kind, changedMs, number }] of walk(treeAt(process, '.')))
      if (kind === 'file') process.stdout.write(`${(changedMs / 1000).toFixed(7)} ${number} ${path}\0`)
  },
}

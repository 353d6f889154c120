/* The shell code that the product runs before, after and between the runs of restic. */

import { hash } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Inode } from '../../kernel/file-system.ts'
import type { Files } from '../../kernel/files.ts'
import type { Fragment, Shell } from '../shell/fragments.ts'

const SYNC_MS = 5
const LIST = `find /places -mindepth 1 -printf '%p %y %i %s %T@ %C@//'`

const nothing = async (): Promise<undefined> => undefined

async function sync({ process }: Shell, path: string): Promise<undefined> {
  await sleep(SYNC_MS)
  process.files.find(path, 'open').fileSystem.sync()
}

function entriesBelow(files: Files, folder: string): (readonly [string, Inode])[] {
  return files.list(folder).flatMap(([name]) => {
    const path = join(folder, name)
    const inode = files.find(path, 'lstat', false)
    return [[path, inode] as const, ...(inode.kind === 'directory' ? entriesBelow(files, path) : [])]
  })
}

/** Prints a digest of the entries below /places. The files that have changed after `sinceMs` alter it, and get a new ctime. */
async function printDigest({ process: { files, stdout } }: Shell, sinceMs: number): Promise<undefined> {
  const lines = entriesBelow(files, '/places').map(([path, inode]) => {
    const { kind, number, size, modifiedMs, changedMs } = inode
    const isWritten = kind === 'file' && changedMs > sinceMs
    if (isWritten) files.change(inode, {}, 'utimensat')
    return [path, kind, number, size, modifiedMs, changedMs, isWritten]
  })
  stdout.write(`${hash('sha256', JSON.stringify(lines))}  -\n`)
}

/** Those of `restore.ts`, `runner.ts` and `mapped-writes.ts` in `providers/restic`. */
export const FRAGMENTS: readonly Fragment[] = [
  {
    code: `{ trap 'ended=1' TERM
  while sleep 1 & wait $!; do sync --file-system /written || exit; [ -z "$ended" ] || break; done
} & syncing=$!`,
    run: async (shell) => void setInterval(sync, 1000, shell, '/written'),
  },
  {
    code: 'kill $syncing 2>/dev/null; wait $syncing && sync --file-system /written',
    run: (shell) => sync(shell, '/written'),
  },
  // The fake has no cache to delete.
  {
    code: /trap 'rm -rf \/tmp\/cache\/fresh-\w+' EXIT\nfind \/tmp\/cache\/fresh-\* -maxdepth 0 -mtime \+2 -exec rm -rf \{\} \+ 2>\/dev\/null/,
    run: nothing,
  },
  // This uses up the process id of a dead restic. A simulated host never gives one out twice.
  { code: /while : & wait; \[ \$! -le \d+ \]; do :; done/, run: nothing },
  {
    code: `while read -r _ point _; do
  case $point in /places/*) sync --file-system "$(printf %b "$point")" || exit;; esac
done </proc/self/mounts`,
    async run(shell) {
      for (const [name] of shell.process.files.list('/places')) await sync(shell, `/places/${name}`)
    },
  },
  {
    code: `{ ${LIST} 2>/dev/null || echo incomplete; } | sha256sum`,
    run: (shell) => printDigest(shell, Number.POSITIVE_INFINITY),
  },
  {
    code: String.raw`{ ${LIST} -type f \( -newerct "@$1" -o -fstype tmpfs \) -printf written -exec touch -a -c -h {} + 2>errors ||
    echo failed | tee failed; } | sha256sum || exit
  [ ! -e failed ] || { [ -s errors ] && ! grep -Ev ': (No such file or directory|Read-only file system|Operation not permitted|Permission denied)$' errors >&2; }`,
    run: (shell) => printDigest(shell, 1000 * Number(shell.args[0])),
  },
]

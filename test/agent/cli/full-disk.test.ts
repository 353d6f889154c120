import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'

const MAIN = join(import.meta.dirname, '../../../agent/main.ts')

/** Prints the help in a shell line, and returns what arrives on standard error. */
function complaintsOf(line: string): string {
  const help = 'help() { "$0" "$1" --help; echo "exit $?" >&2; }'
  const env = { ...process.env, NODE_OPTIONS: '' }
  return spawnSync('sh', ['-c', `${help}; ${line}`, process.execPath, MAIN], { env, encoding: 'utf8' }).stderr
}

t.test(
  'a command fails if its output does not fit on the disk, but not if its reader has left',
  async (t) => {
    t.match(
      complaintsOf('help "$1" >/dev/full'),
      /^constellation: cannot write the output: ENOSPC.*\nexit 1\n$/m,
    )
    t.match(complaintsOf('help "$1" | true'), /^exit 0\n$/)
  },
)

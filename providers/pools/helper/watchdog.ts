import { mkdirSync } from 'node:fs'
import { ByteReader } from '../../../runtime/byte-reader.ts'
import { onPath } from '../../../runtime/program.ts'
import { type StartedProgram, start } from '../../helpers/inside/programs.ts'
import { PoolError } from '../errors.ts'

/**
 * Joins the control groups of its arguments. For each freeze it prints a line, and reads pairs of lines with a value and a file, an
 * empty line, and a number of seconds. Unless it reads another line in that time, it writes each value to its file, and ends. Its
 * input ends if the helper dies, once its threads have left the kernel. Only bash can wait without starting two programs.
 */
const SCRIPT = `trap '' TERM PIPE
line_within() {
  if [ -n "$BASH_VERSION" ]; then read -r -t "$1" line; else timeout "$1" sh -c 'read -r line'; fi
}
guard() {
  echo
  while read -r value && [ -n "$value" ] && read -r file; do set -- "$@" "$value" "$file"; done
  read -r seconds || return
  line_within "$seconds" && return
  while [ $# -gt 0 ]; do echo "$1" >"$2"; shift 2; done
  return 1
}
for group; do echo 0 >"$group/cgroup.procs" || exit; done
while guard; do :; done
for group; do
  top=$group
  while [ -e "\${top%/*}/cgroup.procs" ]; do top=\${top%/*}; done
  echo 0 >"$top/cgroup.procs" && rmdir "$group"
done`

/** A process that thaws containers if the helper hangs, is paused or is killed. It guards one freeze after the other. */
export class Watchdog {
  readonly #groups: () => readonly string[]
  #running: { readonly program: StartedProgram; readonly output: ByteReader } | null = null

  /** @param groups returns control groups beside those of the helper, in which the engine does not reach the process */
  constructor(groups: () => readonly string[]) {
    this.#groups = groups
  }

  /** Waits until the process is done with the last freeze, or starts a new one. `arm` and `disarm` must follow. @throws HelperError */
  async ready(): Promise<void> {
    if (await this.#answers()) return
    const shell = (await onPath('bash')) === null ? ['sh'] : ['bash', '--norc']
    const groups = this.#groups()
    for (const group of groups) mkdirSync(group, { recursive: true })
    const program = start([...shell, '-c', SCRIPT, 'watchdog', ...groups])
    this.#running = { program, output: new ByteReader(program.stdout) }
    if (await this.#answers()) return
    await program.ended
    throw new PoolError('POOL_FAILED', 'the process that thaws the containers has ended')
  }

  /** Has each value written to its file after `ms`, unless `disarm` comes first. @throws Error if the process has ended */
  arm(thaws: readonly (readonly [value: string, file: string])[], ms: number): Promise<void> {
    const lines = `${[...thaws.flat(), '', ms / 1000].join('\n')}\n`
    return new Promise((resolve, reject) =>
      this.#running?.program.stdin.write(lines, (error) => (error ? reject(error) : resolve())),
    )
  }

  disarm(): void {
    this.#running?.program.stdin.write('\n')
  }

  async #answers(): Promise<boolean> {
    const line = await this.#running?.output.read(1).catch(() => undefined)
    return line !== undefined && this.#running?.program.stdin.writable === true
  }
}

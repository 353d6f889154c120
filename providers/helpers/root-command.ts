import { existsSync } from 'node:fs'
import type Docker from 'dockerode'
import { ATTACHED } from '../docker/engine/process.ts'
import { hostPrograms } from './host-programs.ts'
import type { OneOffSpec } from './one-off.ts'
import type { HelperProgram } from './program.ts'

/** A program of the host that runs as root in a container of its own. */
export interface RootCommand {
  readonly command: readonly string[]
  /** Shell code that runs before the command, and after its success. It holds no text of users. */
  readonly before?: string
  readonly after?: string
  /** These variables travel over standard input, so that the engine stores no password. */
  readonly env?: Readonly<Record<string, string>>
  readonly mounts?: readonly Docker.MountSettings[]
  readonly capabilities?: readonly string[]
  readonly hasNetwork?: boolean
  /** Further lines for its `/etc/hosts`, as `NAME:ADDRESS`. */
  readonly hosts?: readonly string[]
  /** The command mounts file systems, which Docker's AppArmor profile forbids. */
  readonly isMounting?: boolean
  readonly hostname?: string
  /** The command is long and nobody waits for it, so it leaves the CPU to the applications. */
  readonly isBackground?: boolean
  /** The command may print gigabytes, which nobody needs before its end. They arrive in large blocks, and past the engine if possible. */
  readonly hasBulkOutput?: boolean
  /** Set it if the command runs the agent's own program. */
  readonly program?: HelperProgram
}

/** Marks the container of any command, not only restic's: earlier releases and the packages know this label. Its value is the owner. */
export const COMMAND_LABEL = 'io.constellation.restic'
/** A line on standard error with the bytes that the command has read and written, and its CPU time in hundredths of a second. */
export const USAGE_LINE = /@usage (\d*) (\d*) (\d*)$/
/** Defines `report_usage`, which prints that line. Its fields are empty once the command has ended. */
const REPORT_USAGE = `report_usage() {
  got= put= user=0 system=0
  { read -r _ got; read -r _ put; } </proc/$pid/io
  read -r _ _ _ _ _ _ _ _ _ _ _ _ _ user system _ </proc/$pid/stat
  echo "@usage $got $put $((user + system))"
} >&2 2>/dev/null`
/** The files of /etc that the host's programs need: ssh refuses to run for a user without a name. The engine adds resolv.conf and hosts. */
const HOST_SETTINGS = ['passwd', 'group', 'ssl/certs', 'pki/tls/certs', 'pki/ca-trust', 'ca-certificates']

/** Returns what the container expects first on its standard input. One more line, or the end of the input, stops the command. */
export function inputOf({ env = {} }: RootCommand): string {
  const escaped = (value: string): string => value.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
  const lines = Object.entries(env).map(([name, value]) => `${name}=${escaped(value)}\n`)
  return `${lines.join('')}\n`
}

/**
 * Returns the shell script that runs the command, and stops it when the agent asks or dies. It sends SIGINT first, so that restic can
 * drop its lock. The shell is the container's first process, so all other processes end with it.
 */
function supervisor({ before = '', after = '' }: RootCommand): string {
  return `${REPORT_USAGE}
while IFS= read -r line || exit; [ -n "$line" ]; do export "$(printf %b "$line")"; done
${before}
exec 3<&0
"$@" 3<&- & pid=$!
{ read -r _ <&3; kill -INT $pid; sleep 1; kill -KILL -1; } 2>/dev/null &
while sleep 1; do report_usage; done &
wait $pid || exit
${after}`
}

/** Describes the container for a command. It can open every file that it mounts, whoever owns the file. */
export function commandSpec(order: RootCommand): OneOffSpec {
  const paths = HOST_SETTINGS.map((path) => `/etc/${path}`).filter((path) => existsSync(path))
  const programs = hostPrograms(order.program ?? { paths, libraries: [] })
  return {
    lifetime: 'one-off',
    entrypoint: ['/bin/sh', '-c', supervisor(order), 'sh', ...order.command],
    env: programs.env,
    mounts: [...programs.mounts, ...(order.mounts ?? [])],
    network: order.hasNetwork ? 'host' : 'none',
    capabilities: ['DAC_OVERRIDE', ...(order.capabilities ?? [])],
    isMounting: order.isMounting ?? false,
    openFilesMax: 4096,
    hasSecrets: true,
    config: {
      ...ATTACHED,
      Hostname: order.hostname ?? '',
      WorkingDir: '/tmp',
      OpenStdin: true,
      StdinOnce: true,
      StopTimeout: 1,
      NetworkDisabled: !order.hasNetwork,
    },
    hostConfig: {
      Tmpfs: { '/tmp': 'mode=0700' },
      ExtraHosts: [...(order.hosts ?? [])],
      AutoRemove: true,
      Init: false,
      CpuShares: order.isBackground ? 256 : 0,
    },
  }
}

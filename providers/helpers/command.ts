import { existsSync } from 'node:fs'
import type Docker from 'dockerode'
import { ATTACHED } from '../docker/engine/process.ts'
import { EMPTY_IMAGE } from './definition.ts'
import { hostPrograms } from './host-programs.ts'
import type { HelperProgram } from './program.ts'

/** A program of the host that runs as root in a container of its own. */
export interface RootCommand {
  readonly command: readonly string[]
  /** Shell code that runs before the command, and after its success. It holds no text of users. */
  readonly before?: string
  readonly after?: string
  /** They travel over standard input, so the engine stores none of them. */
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
  readonly program?: HelperProgram
}

/** Its value is the node that has started the container. */
export const RESTIC_LABEL = 'io.constellation.restic'
/** Only SYS_ADMIN can read and write the extended attributes `trusted.*`. */
export const CAPABILITIES = {
  read: ['SYS_ADMIN'],
  write: ['SYS_ADMIN', 'CHOWN', 'FOWNER', 'FSETID', 'MKNOD', 'SETFCAP'],
} as const
/** A line on standard error with the bytes that the command has read and written, and its CPU time in hundredths of a second. */
export const USAGE_LINE = /@usage (\d*) (\d*) (\d*)$/
/** Defines `report_usage`, which prints that line. Its fields are empty once the command has ended. */
const REPORT_USAGE = `report_usage() {
  got= put= user=0 system=0
  { read -r _ got; read -r _ put; } </proc/$pid/io
  read -r _ _ _ _ _ _ _ _ _ _ _ _ _ user system _ </proc/$pid/stat
  echo "@usage $got $put $((user + system))"
} >&2 2>/dev/null`
/** The engine supplies resolv.conf and hosts. ssh refuses to run for a user without a name. */
const HOST_SETTINGS = ['passwd', 'group', 'ssl/certs', 'pki/tls/certs', 'pki/ca-trust', 'ca-certificates']

/** Returns what the container expects first on its standard input. One more line, or the end of the input, stops the command. */
export function inputOf({ env = {} }: RootCommand): string {
  const escaped = (value: string): string => value.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
  const lines = Object.entries(env).map(([name, value]) => `${name}=${escaped(value)}\n`)
  return `${lines.join('')}\n`
}

/** SIGINT lets restic drop its lock. All other processes end with this shell, which is the first of the container. */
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

export function commandDefinition(
  node: string,
  name: string,
  order: RootCommand,
): Docker.ContainerCreateOptions {
  const paths = HOST_SETTINGS.map((path) => `/etc/${path}`).filter((path) => existsSync(path))
  const programs = hostPrograms(order.program ?? { paths, libraries: [] })
  return {
    name,
    Image: `${EMPTY_IMAGE.repo}:${EMPTY_IMAGE.tag}`,
    Entrypoint: ['/bin/sh', '-c', supervisor(order), 'sh', ...order.command],
    Hostname: order.hostname ?? '',
    User: '0:0',
    WorkingDir: '/tmp',
    Env: [...programs.env],
    Labels: { [RESTIC_LABEL]: node, 'constellation.enable': 'false', 'traefik.enable': 'false' },
    ...ATTACHED,
    OpenStdin: true,
    StdinOnce: true,
    StopTimeout: 1,
    NetworkDisabled: !order.hasNetwork,
    HostConfig: {
      Mounts: [...programs.mounts, ...(order.mounts ?? [])],
      Tmpfs: { '/tmp': 'mode=0700' },
      NetworkMode: order.hasNetwork ? 'host' : 'none',
      ExtraHosts: [...(order.hosts ?? [])],
      ReadonlyRootfs: true,
      AutoRemove: true,
      Init: false,
      CapDrop: ['ALL'],
      CapAdd: ['DAC_OVERRIDE', ...(order.capabilities ?? [])],
      SecurityOpt: [
        'no-new-privileges',
        'label=disable',
        ...(order.isMounting ? ['apparmor=unconfined'] : []),
      ],
      UsernsMode: 'host',
      CpuShares: order.isBackground ? 256 : 0,
      LogConfig: { Type: 'none', Config: {} },
      Ulimits: [
        { Name: 'nofile', Soft: 4096, Hard: 4096 },
        { Name: 'core', Soft: 0, Hard: 0 },
      ],
    },
  }
}

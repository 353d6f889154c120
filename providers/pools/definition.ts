import { hash } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import type Docker from 'dockerode'
import { EMPTY_IMAGE } from '../guard/definition.ts'
import type { GuardProgram } from '../guard/program.ts'
import { HELPER_PATHS, POOLS_ARGUMENT } from './invocation.ts'
import { isWithin } from './protocol.ts'

/** The labels that say whose helper a container is. */
export const HELPER_LABELS = { node: 'io.constellation.pools', root: 'io.constellation.pools.root' } as const
const PROGRAM_FOLDERS = ['/usr', '/bin', '/sbin', '/lib', '/lib64']
/** Loop devices, /dev/loop-control and /dev/btrfs-control. */
const DEVICE_RULES = ['b 7:* rwm', 'c 10:237 rwm', 'c 10:234 rwm']

interface HelperPlan {
  readonly node: string
  /** The folder of pools. */
  readonly root: string
  readonly socketFolder: string
  readonly program: GuardProgram
}

/** Returns the request that creates the helper container. Its name changes with anything else in it. */
export function helperDefinition(
  plan: HelperPlan,
): Docker.ContainerCreateOptions & { readonly name: string } {
  const { node, root, socketFolder, program } = plan
  const folders = PROGRAM_FOLDERS.filter((folder) => existsSync(folder))
  const isElsewhere = (path: string): boolean => !folders.some((folder) => isWithin(path, folder))
  const programs = [...folders, ...[...program.paths, ...program.libraries].filter(isElsewhere)]
  const Mounts: Docker.MountSettings[] = [
    { Type: 'bind', Source: '/', Target: HELPER_PATHS.host, BindOptions: { Propagation: 'rslave' } },
    { Type: 'bind', Source: socketFolder, Target: HELPER_PATHS.socket },
    ...programs.map((path) => ({ Type: 'bind' as const, Source: path, Target: path, ReadOnly: true })),
  ]
  const definition = {
    Image: `${EMPTY_IMAGE.repo}:${EMPTY_IMAGE.tag}`,
    Entrypoint: [...program.command, POOLS_ARGUMENT, root],
    User: '0:0',
    WorkingDir: '/',
    Env: [
      'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
      `LD_LIBRARY_PATH=${[...new Set(program.libraries.map(dirname))].join(':')}`,
      'LC_ALL=C',
      'UV_THREADPOOL_SIZE=8',
    ],
    Labels: {
      [HELPER_LABELS.node]: node,
      [HELPER_LABELS.root]: root,
      'constellation.enable': 'false',
      'traefik.enable': 'false',
    },
    HostConfig: {
      // The engine creates a missing folder only for this form. The propagation takes the helper's mounts to the host.
      Binds: [`${root}:${HELPER_PATHS.pools}:rshared`],
      Mounts,
      NetworkMode: 'none',
      ReadonlyRootfs: true,
      CapAdd: ['SYS_ADMIN'],
      DeviceCgroupRules: DEVICE_RULES,
      // Docker's AppArmor profile forbids mounting.
      SecurityOpt: ['no-new-privileges', 'label=disable', 'apparmor=unconfined'],
      UsernsMode: 'host',
      // The freezer finds control groups by process ids, and its watchdog must outlive this container.
      PidMode: 'host',
      CgroupnsMode: 'host',
      // Frozen applications wait for the helper.
      CpuShares: 8192,
      RestartPolicy: { Name: 'always' },
      LogConfig: { Type: 'json-file', Config: { 'max-size': '1m' } },
      Ulimits: [{ Name: 'nofile', Soft: 4096, Hard: 4096 }],
    },
  }
  // A running container does not see a folder that was deleted and created again.
  const digest = hash('sha256', JSON.stringify([definition, program.revision, statSync(socketFolder).ino]))
  return { ...definition, name: `constellation-pools-${digest.slice(0, 8)}` }
}

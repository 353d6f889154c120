import { statSync } from 'node:fs'
import { type HelperDefinition, type HelperSpec, helperDefinition } from '../helpers/definition.ts'
import { hostPrograms } from '../helpers/host-programs.ts'
import { HELPER_PATHS } from '../helpers/mounts.ts'
import type { HelperProgram } from '../helpers/program.ts'
import { residentName } from '../helpers/resident.ts'
import { POOLS_ARGUMENT, POOLS_PATH } from './invocation.ts'

/** The labels that say whose helper a container is. */
export const HELPER_LABELS = { node: 'io.constellation.pools', root: 'io.constellation.pools.root' } as const
/** Loop devices, /dev/loop-control and /dev/btrfs-control. */
const DEVICE_RULES = ['b 7:* rwm', 'c 10:237 rwm', 'c 10:234 rwm']

interface HelperPlan {
  readonly node: string
  /** The folder of pools. */
  readonly root: string
  readonly socketFolder: string
  readonly program: HelperProgram
}

/** Returns the request that creates the helper container. Its name changes with anything else in it. */
export function poolHelperDefinition({ node, root, socketFolder, program }: HelperPlan): HelperDefinition {
  const programs = hostPrograms(program)
  const spec: HelperSpec = {
    lifetime: 'resident',
    labels: { [HELPER_LABELS.node]: node, [HELPER_LABELS.root]: root },
    entrypoint: [...program.command, POOLS_ARGUMENT, root],
    env: [...programs.env, 'UV_THREADPOOL_SIZE=8'],
    mounts: [
      { Type: 'bind', Source: '/', Target: HELPER_PATHS.host, BindOptions: { Propagation: 'rslave' } },
      { Type: 'bind', Source: socketFolder, Target: HELPER_PATHS.socket },
      ...programs.mounts,
    ],
    capabilities: ['SYS_ADMIN'],
    keepsDefaultCapabilities: true,
    isMounting: true,
    openFilesMax: 4096,
    hostConfig: {
      // The engine creates a missing folder only for this form of a mount. The propagation takes the helper's mounts to the host.
      Binds: [`${root}:${POOLS_PATH}:rshared`],
      DeviceCgroupRules: DEVICE_RULES,
      // The freezer finds control groups by process ids, and its watchdog must outlive this container.
      PidMode: 'host',
      CgroupnsMode: 'host',
      // The helper gets the CPU first, because frozen applications wait for it.
      CpuShares: 8192,
    },
  }
  // The inode is part of the name, because a running container does not see a folder that was deleted and created again.
  return helperDefinition(residentName('pools', spec, program.revision, statSync(socketFolder).ino), spec)
}

import { hash } from 'node:crypto'
import { statSync } from 'node:fs'
import type Docker from 'dockerode'
import { EMPTY_IMAGE } from '../helpers/definition.ts'
import { hostPrograms } from '../helpers/host-programs.ts'
import { HELPER_PATHS } from '../helpers/mounts.ts'
import type { HelperProgram } from '../helpers/program.ts'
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
export function helperDefinition(
  plan: HelperPlan,
): Docker.ContainerCreateOptions & { readonly name: string } {
  const { node, root, socketFolder, program } = plan
  const programs = hostPrograms(program)
  const Mounts: Docker.MountSettings[] = [
    { Type: 'bind', Source: '/', Target: HELPER_PATHS.host, BindOptions: { Propagation: 'rslave' } },
    { Type: 'bind', Source: socketFolder, Target: HELPER_PATHS.socket },
    ...programs.mounts,
  ]
  const definition = {
    Image: `${EMPTY_IMAGE.repo}:${EMPTY_IMAGE.tag}`,
    Entrypoint: [...program.command, POOLS_ARGUMENT, root],
    User: '0:0',
    WorkingDir: '/',
    Env: [...programs.env, 'UV_THREADPOOL_SIZE=8'],
    Labels: {
      [HELPER_LABELS.node]: node,
      [HELPER_LABELS.root]: root,
      'constellation.enable': 'false',
      'traefik.enable': 'false',
    },
    HostConfig: {
      // The engine creates a missing folder only for this form. The propagation takes the helper's mounts to the host.
      Binds: [`${root}:${POOLS_PATH}:rshared`],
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

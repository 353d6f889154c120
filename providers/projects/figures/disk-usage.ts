import { hash } from 'node:crypto'
import type Docker from 'dockerode'
import type { DockerEngine } from '../../docker/engine/docker-engine.ts'
import { unlessStatus } from '../../docker/engine/refusals.ts'
import { createFromEmptyImage } from '../../guard/containers.ts'
import { EMPTY_IMAGE } from '../../helpers/definition.ts'
import { hostPrograms } from '../../helpers/host-programs.ts'
import { ProjectError } from '../errors.ts'

const LIMIT_SECONDS = 600
const REMOVAL_MS = 3000

/**
 * Returns the bytes that a path of the host takes on its disk. The agent may not read it, so the host's `du` runs in a container
 * that has nothing else of the host but its programs. Call it for one path at a time.
 * @throws DockerError; ProjectError `PRJ_FAILED`
 */
export async function measurePath(
  engine: Pick<DockerEngine, 'use'>,
  node: string,
  path: string,
  signal: AbortSignal,
): Promise<number> {
  const name = `constellation-du-${hash('sha256', node).slice(0, 8)}`
  const { mounts, env } = hostPrograms({ paths: [], libraries: [] })
  const definition: Docker.ContainerCreateOptions = {
    name,
    Image: `${EMPTY_IMAGE.repo}:${EMPTY_IMAGE.tag}`,
    // The `timeout` of coreutils 9.10 runs nothing if it is process 1, so the shell must stay its parent.
    Entrypoint: ['sh', '-c', `timeout ${LIMIT_SECONDS} nice -n 19 du -skx /data; exit`],
    User: '0:0',
    Env: [...env],
    // With a terminal, the log is plain text.
    Tty: true,
    // With the first label it does not count as a user of the data, which would refuse their move.
    Labels: {
      'io.constellation.disk-usage': node,
      'constellation.enable': 'false',
      'traefik.enable': 'false',
    },
    HostConfig: {
      // Volumes are bound by their path too, so that they can be deleted meanwhile.
      Mounts: [...mounts, { Type: 'bind', Source: path, Target: '/data', ReadOnly: true }],
      NetworkMode: 'none',
      ReadonlyRootfs: true,
      CapDrop: ['ALL'],
      CapAdd: ['DAC_OVERRIDE'],
      SecurityOpt: ['no-new-privileges', 'label=disable'],
      UsernsMode: 'host',
      LogConfig: { Type: 'json-file', Config: { 'max-size': '1m' } },
      Ulimits: [{ Name: 'nofile', Soft: 1024, Hard: 1024 }],
    },
  }
  const remove = (docker: Docker, abortSignal: AbortSignal) =>
    docker
      .getContainer(name)
      .remove({ force: true, abortSignal } as object)
      .catch(unlessStatus(404))
  const run = async (docker: Docker, abortSignal: AbortSignal): Promise<string> => {
    await remove(docker, abortSignal)
    await createFromEmptyImage(docker, definition, abortSignal)
    const container = docker.getContainer(name)
    await container.start({ abortSignal })
    await container.wait({ abortSignal })
    return String(await container.logs({ stdout: true, tail: 1, follow: false, abortSignal }))
  }
  try {
    // The exit code does not matter: `du` also fails for a file that was deleted during its walk.
    const [, kib] =
      /^(\d+)\s+\/data\s*$/.exec(await engine.use(signal, run, (LIMIT_SECONDS + 60) * 1000)) ?? []
    if (kib === undefined)
      throw new ProjectError('PRJ_FAILED', `"du" has failed, or took over ${LIMIT_SECONDS} s`)
    return 1024 * Number(kib)
  } finally {
    // If this fails, the next measurement removes the container.
    await engine.use(AbortSignal.timeout(REMOVAL_MS), remove).catch(() => {})
  }
}

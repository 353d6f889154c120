import { existsSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { stringify } from 'yaml'
import { envLines } from '../../../../../providers/compose/dotenv.ts'
import { parseName } from '../../../../../providers/projects/model/image-names.ts'
import { shellQuote } from '../../../../../runtime/shell-quote.ts'
import { CliError } from '../../../../cli/errors.ts'
import { cliFailure } from '../errors.ts'
import { tellerOf } from '../result.ts'
import { sections } from '../words.ts'
import { serviceOfContainer } from './container-service.ts'
import type { ImportHost } from './examine.ts'
import type { Inspection } from './host-docker.ts'
import { deployText } from './lines.ts'
import { literal, type NewFile, requireUnused, writeNewFiles } from './new-files.ts'
import type { ImportOptions } from './options.ts'
import { digestsOf } from './running-images.ts'
import { unsavedFiles } from './unsaved-files.ts'
import { variablesIn, type Workload, workloadsOf } from './workloads.ts'

/** The project folder for a container of `docker run`, as `--json` prints it. */
export interface ContainerFolder {
  readonly name: string
  readonly folder: string
  /** Why nothing was written; null if the folder was written, or would be. */
  readonly refusal: string | null
  /** What the container has, and a deploy of the folder would not. */
  readonly unexpressed: readonly string[]
  /** The commands that replace the container with the project, in order. */
  readonly commands: readonly string[]
}

const ENV_FILE = 'container.env'
const NAME_IN_ENV_FILE = /^[A-Za-z_][\w.-]*$/

/** Writes a project folder for a container, and prints how to switch to it. The container stays as it is. */
export async function importContainer(
  host: ImportHost,
  { name, containers: [container] }: Workload,
  options: ImportOptions,
): Promise<ContainerFolder> {
  const { io, docker } = host
  const tell = tellerOf(io, options)
  const project = name
    .toLowerCase()
    .replace(/[^a-z0-9_-]/g, '-')
    .slice(0, 63)
  const folder = resolve(options.output ?? project)
  const image = await docker.image(container.Image)
  const { service, volumes, networks, unexpressed } = serviceOfContainer(
    container,
    image?.Config ?? {},
    existsSync('/sys/fs/cgroup/cgroup.controllers'),
  )

  const { Image: tag, Env } = container.Config
  const [digest] = digestsOf(image, tag)
  const isPinned = digest !== undefined && parseName(tag)?.digest === null
  const ofImage = variablesIn(image?.Config?.Env)
  const own = [...variablesIn(Env)].filter(([key, value]) => ofImage.get(key) !== value)
  const { inFile = [], inline = [] } = Object.groupBy(own, ([key]) =>
    NAME_IN_ENV_FILE.test(key) ? 'inFile' : 'inline',
  )
  const compose = literal({
    name: project,
    services: {
      [project]: {
        image: isPinned ? `${tag}@${digest}` : tag,
        ...service,
        ...(inFile.length > 0 && { env_file: ENV_FILE }),
        ...(inline.length > 0 && { environment: Object.fromEntries(inline) }),
      },
    },
    ...(Object.keys(volumes).length > 0 && { volumes }),
    ...(Object.keys(networks).length > 0 && { networks }),
  })
  // YAML 1.1 makes the library quote texts such as `no` and `22:22`, which some releases of Compose read as other types.
  const texts = {
    'compose.yaml': stringify(compose, { version: '1.1', lineWidth: 0 }),
    [ENV_FILE]: envLines(inFile),
  }
  const files = new Map<string, NewFile>(
    Object.entries(texts).flatMap(([file, text]) =>
      text ? [[join(folder, file), { content: Buffer.from(text) }]] : [],
    ),
  )
  const isRetagged = !isPinned && (await docker.image(tag))?.Id !== container.Image
  const lacks = [
    ...unexpressed,
    ...(isRetagged ? [`the image that runs, since ${tag} no longer names it`] : []),
    ...[(await unsavedFiles(docker, container))?.text ?? []].flat(),
  ]
  const result = { name, folder, unexpressed: lacks, commands: switchCommands(host, name, container, folder) }

  tell(`== ${name}, from docker run`)
  try {
    if (
      host.deployed.has(project) ||
      workloadsOf(host.containers).some((each) => each.kind === 'project' && each.name === project)
    )
      throw cliFailure(
        `there already is a project "${project}"`,
        `give the container another name with \`docker rename\``,
      )
    await requireUnused(folder, files)
    if (!options.dryRun) await writeNewFiles(io, files)
  } catch (error) {
    if (!(error instanceof CliError)) throw error
    io.note([error.message, ''])
    return { ...result, refusal: error.message, commands: [] }
  }
  tell([
    ...sections({
      Writes: [`${folder}: ${[...files.keys()].map((file) => basename(file)).join(' and ')}`],
      Keeps: container.Mounts.filter(({ Type }) => Type !== 'tmpfs')
        .map(({ Name, Source, Destination }) => `${Name || Source} at ${Destination}`)
        .sort(),
      Image: isPinned ? [`${tag} is pinned to the image that runs; remove the digest to update it`] : [],
      'Not kept': lacks,
    }),
    ...(options.dryRun
      ? []
      : [
          `${name} is as before. Check the file, and then replace the container with the project:`,
          ...result.commands.map((each) => `  ${each}`),
          'Once the project works, remove the former container, which would keep it from getting a standby. Its data stay:',
          `  sudo docker rm ${shellQuote(formerName(name))}`,
        ]),
    '',
  ])
  return { ...result, refusal: null }
}

function formerName(name: string): string {
  return `${name}-before-import`
}

/** Returns the commands that put the container aside and deploy its successor. Its `container_name` keeps a deploy from starting beside it. */
function switchCommands(
  { node, hosts }: ImportHost,
  name: string,
  { HostConfig, Image }: Inspection,
  folder: string,
): string[] {
  const old = formerName(name)
  const aside = HostConfig.AutoRemove
    ? // Docker deletes the anonymous volumes of a container with `--rm` when it stops, unless another container has them too.
      [
        ['create', '--name', old, '--volumes-from', name, Image, 'true'],
        ['stop', name],
      ]
    : [
        ['update', '--restart', 'no', name],
        ['stop', name],
        ['rename', name, old],
      ]
  return [
    aside.map((words) => ['sudo', 'docker', ...words].map(shellQuote).join(' ')).join(' && '),
    deployText([folder, ...(hosts > 1 ? ['--on', node] : [])]),
  ]
}

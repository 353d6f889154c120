import { baseImagesOf } from '../../../../../providers/projects/builds/base-images.ts'
import { archiveOf, buildFilesOf } from '../../../../../providers/projects/builds/context.ts'
import type { BuildDefinition } from '../../../../../providers/projects/builds/definitions.ts'
import type { BuildAcceptance } from '../../../../../providers/projects/builds/host-builder.ts'
import { buildLocally } from '../../../../../providers/projects/builds/local-docker.ts'
import { packLayers } from '../../../../../providers/projects/images/layers.ts'
import { loginsFor } from '../../../../../providers/projects/images/logins.ts'
import { messageOf } from '../../../../../runtime/errors.ts'
import { CliError } from '../../../../cli/errors.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { type BuildTarget, type BuildUpload, orderImage } from './order.ts'
import { BuildOutput } from './output.ts'

/** One image for one platform. */
export interface BuildTask extends Omit<BuildTarget, 'show'> {
  readonly image: string
  readonly platform: string
  readonly definition: BuildDefinition
  /** The caller's Docker builds it, and the host only gets the result. */
  readonly isLocal: boolean
}

/** Builds an image, with the output on standard error. Resolves with its `content` when the host has it. @throws CliError */
export async function makeImage(io: CliIo, task: BuildTask): Promise<string> {
  const { image, platform, definition, isLocal, node, signal } = task
  const what = `"${image}" for ${platform} ${isLocal ? 'with your Docker' : `on ${node}`}`
  const output = new BuildOutput(definition.secrets, (line) => io.note(line))
  const target = { ...task, show: (bytes: Buffer) => output.push(bytes) }
  io.note(`Building ${what}`)
  try {
    return await (isLocal ? buildAndSend(io, target) : buildOnHost(io, target))
  } catch (error) {
    if (signal.aborted) throw new CliError('CLI_FAILED', 'the build was stopped; nothing has changed')
    const code = error instanceof CliError ? error.code : 'CLI_FAILED'
    throw new CliError(code, `cannot build ${what}: ${messageOf(error)}; nothing has changed`)
  } finally {
    output.flush()
  }
}

async function buildOnHost(io: CliIo, task: BuildTask & BuildTarget): Promise<string> {
  const { image, definition } = task
  const files = await buildFilesOf(definition)
  const { logins, warnings } = await loginsFor(baseImagesOf(files.dockerfile, definition.flags.args), io.env)
  io.note(warnings.map((warning) => `warning: ${warning}`))
  io.note(logins.map(({ registry }) => `  It uses your login for ${registry}`))
  const order = { image, ...files, flags: definition.flags, logins }
  return orderImage(task, order, () => ({ what: 'the context', archive: archiveOf(definition, files) }))
}

async function buildAndSend(io: CliIo, task: BuildTask & BuildTarget): Promise<string> {
  const { image, platform, definition, show, signal } = task
  const built = await buildLocally(image, { ...definition, platform }, show, { env: io.env, signal })
  const { layers } = built
  let isPartial = false
  const upload = ({ tag, sharedLayers }: BuildAcceptance): BuildUpload => {
    isPartial = sharedLayers > 0
    return {
      what: `${layers.length - sharedLayers} of ${layers.length} layers`,
      archive: packLayers(built, sharedLayers, tag),
    }
  }
  try {
    return await orderImage(task, { image, layers }, upload)
  } catch (error) {
    if (!isPartial || signal.aborted) throw error
    io.note(`  Sending the whole image, since a part did not do: ${messageOf(error)}`)
    return orderImage(task, { image, layers: [] }, upload)
  }
}

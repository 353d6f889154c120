import { randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { baseImagesOf } from '../../../../../providers/projects/builds/base-images.ts'
import { buildFilesOf, sourceHashOf } from '../../../../../providers/projects/builds/context.ts'
import { type BuildDefinition, definitionsOf } from '../../../../../providers/projects/builds/definitions.ts'
import { localPlatforms } from '../../../../../providers/projects/builds/local-docker.ts'
import { isUnbuilt } from '../../../../../providers/projects/builds/pins.ts'
import type { BuildWish } from '../../../../../providers/projects/builds/wish.ts'
import { parseName } from '../../../../../providers/projects/model/image-names.ts'
import { refusal } from '../../../../../providers/projects/spec/collecting/disk.ts'
import type { BuildResult, ImageBuild } from '../../../../../providers/projects/version.ts'
import type { ApiClient } from '../../../../cli/api-client.ts'
import { CliError } from '../../../../cli/errors.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { untilSignal } from '../../../../process/signals.ts'
import type { DeployAnswer, DeployRequest } from '../../api/deploy/answers.ts'
import { call, pathOf } from '../calls.ts'
import { makeImage } from './make.ts'

/** The options of `deploy` that concern its builds. */
export interface ImageBuildOptions {
  /** The name of a host, or `local`. */
  readonly buildOn?: string
  readonly rebuild?: boolean
  readonly dryRun?: boolean
}

/** The deploy that wants images. */
interface BuildingDeploy {
  readonly api: ApiClient
  readonly name: string
  readonly folder: string
  readonly request: DeployRequest
  readonly options: ImageBuildOptions
}

/** As a value of `--build-on`, the caller's Docker. */
const LOCAL = 'local'

/**
 * Builds what a first plan asks for, and resolves with the `builds` of the deploy's request. It builds nothing for a dry run, or for a
 * deploy that is going to be refused.
 * @throws CliError, ProjectError
 */
export async function buildImages(io: CliIo, deploy: BuildingDeploy): Promise<Record<string, BuildWish>> {
  const { api, name, folder, request, options } = deploy
  const definitions = await definitionsOf({ name, folder, bundle: request.bundle }, io.env)
  if (definitions.size === 0) io.note('warning: no service has "build:", so nothing is built')
  const wishes: Record<string, BuildWish> = {}
  for (const [image, definition] of definitions) {
    await requireOwnBases(image, definition, [...definitions.keys()])
    wishes[image] = await wishOf(definition, options)
  }
  if (options.dryRun || definitions.size === 0) return wishes
  const json = { ...request, builds: wishes, dryRun: true }
  const { plan } = await call<DeployAnswer>(api, pathOf(name), { method: 'PUT', json })
  const unbuilt = Object.entries(plan.confirmation?.images ?? {}).filter(([, image]) => isUnbuilt(image))
  if (unbuilt.length === 0) return wishes
  await untilSignal(async ({ signal }) => {
    const local = await platformsHere(
      io,
      options,
      unbuilt.flatMap(([, { platforms }]) => platforms),
      signal,
    )
    // Services with the same source share one build.
    const made = new Map<string, BuildResult>()
    for (const [image, { build }] of unbuilt) {
      const { source, results } = build as ImageBuild
      const written = definitions.get(image) as BuildDefinition
      const definition = options.rebuild
        ? { ...written, flags: { ...written.flags, pull: true, noCache: true } }
        : written
      const done: Record<string, BuildResult> = {}
      for (const [platform, { hosts }] of Object.entries(results)) {
        const task = {
          api,
          project: name,
          node: hosts[0] ?? '',
          image,
          platform,
          definition,
          signal,
          isLocal: local.includes(platform),
        }
        done[platform] = made.get(source + platform) ?? { hosts, content: await makeImage(io, task) }
        made.set(source + platform, done[platform])
      }
      // After an edit during the build nobody knows what went into the image, so no later deploy may take it for its own.
      const isUntouched = (await sourceHashOf(definition)) === source
      wishes[image] = { source: isUntouched ? source : randomBytes(32).toString('hex'), results: done }
    }
    if (signal.aborted) throw new CliError('CLI_FAILED', 'the build was stopped; nothing has changed')
  })
  io.note('')
  return wishes
}

async function wishOf(
  definition: BuildDefinition,
  { rebuild, buildOn }: ImageBuildOptions,
): Promise<BuildWish> {
  const { flags, platforms } = definition
  return {
    source: await sourceHashOf(definition),
    isForced: rebuild === true || flags.pull || flags.noCache,
    ...(buildOn !== undefined && buildOn !== LOCAL && { on: buildOn }),
    ...(platforms.length > 0 && { platforms }),
  }
}

/** A built image does not get the name that the files give it, so Docker would take whatever a registry has under that name. */
async function requireOwnBases(
  image: string,
  definition: BuildDefinition,
  built: readonly string[],
): Promise<void> {
  const bases = baseImagesOf((await buildFilesOf(definition)).dockerfile, definition.flags.args).map(
    parseName,
  )
  const other = built.find(
    (each) => each !== image && bases.some((base) => isDeepStrictEqual(base, parseName(each))),
  )
  if (other !== undefined)
    throw refusal(
      definition.where,
      `--build cannot build on "${other}", which another service builds`,
      'make both stages of one Dockerfile, and choose them with "target:"',
    )
}

/** The platforms that the caller's Docker is to build. */
async function platformsHere(
  { env }: CliIo,
  { buildOn }: ImageBuildOptions,
  needed: readonly string[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  // Root's Docker lacks the logins of the user who has called sudo, and a host gets them.
  if (buildOn === undefined ? env.SUDO_USER : buildOn !== LOCAL) return []
  const platforms = await localPlatforms({ env, signal })
  const lacking = needed.find((each) => !platforms.includes(each))
  if (buildOn !== LOCAL || lacking === undefined) return platforms
  const why =
    platforms.length === 0 ? 'no Docker answers on this machine' : `your Docker cannot build for ${lacking}`
  throw new CliError('CLI_FAILED', `${why}; leave out --build-on to build on a host`)
}

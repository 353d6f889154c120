import { isDeepStrictEqual } from 'node:util'
import { isUnbuilt } from '../../../../providers/projects/builds/pins.ts'
import type { Pinned } from '../../../../providers/projects/images/pin.ts'
import { groupsOf } from '../../../../providers/projects/model/groups.ts'
import { modeOf } from '../../../../providers/projects/model/mode.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { versionOf } from '../../../../providers/projects/model/record.ts'
import type { PinnedImage, RegistryLogin } from '../../../../providers/projects/model/version.ts'
import type { Node } from '../../../../providers/projects/schedule/cluster.ts'
import { isAmong } from '../../../../providers/projects/schedule/eligibility.ts'
import { hostPlatforms } from '../../../../providers/projects/updates/images.ts'
import { badRequest } from '../../../http/base/errors.ts'
import { pinWithBuilds } from '../builds/pin.ts'
import type { ProjectsContext } from '../cluster/context.ts'
import { placesServices } from '../placement/meant-hosts.ts'
import type { DeployInquiry } from '../planning/inquiry.ts'
import type { DeployStep, InquiryContext } from '../planning/step.ts'
import { keepUnchangedImages } from '../updates/deploying.ts'

/* The images of a deploy. `providers/projects/images` asks the registries, and `builds/` has the images that the project builds itself. */

interface PlatformQuestion {
  readonly project: string
  readonly logins: readonly RegistryLogin[]
  /** The hosts that may run the project. */
  readonly nodes: readonly string[]
  /** True for a dry run, whose results are only shown and not deployed. */
  readonly isPlan: boolean
  readonly signal: AbortSignal
}

/** The deploy step that pins each image to a digest, so that all hosts run the same one, and finds out which `VOLUME`s the images have. */
export const PIN_IMAGES: DeployStep = {
  async inquire(inquiry, context) {
    const pinned = await pin(inquiry, context)
    if (!inquiry.request.dryRun && Object.values(pinned.images).some(isUnbuilt))
      throw badRequest('an image is still to be built; deploy again with --build')
    const running = groupsOf(inquiry.name, context.store.projects.values.values()).map(
      (each) => versionOf(each, each.current)?.images ?? {},
    )
    const images = [pinned.images, ...running].flatMap((each) => Object.entries(each))
    return { pinned, volumes: await context.volumesOf(images, context.signal) }
  },
  check: ({ pinned, analysis, outlines }) => ({
    images: Object.entries(pinned.images).map(([name, { reference }]) => ({
      ...{ name, reference, text: pinned.texts[name] ?? '' },
      ...(pinned.doubts?.[name] && { doubt: pinned.doubts[name] }),
    })),
    refusals: pinned.refusals.map(({ image, message, ...advice }) => {
      const service = analysis.shape.services.find((each) => each.image === image)
      const where = outlines.get(service?.name ?? '')?.where ?? null
      return { where, message: `the image ${JSON.stringify(image)}: ${message}`, ...advice }
    }),
  }),
}

async function pin(inquiry: DeployInquiry, context: InquiryContext): Promise<Pinned> {
  const { name: project, request, from, edit, analysis } = inquiry
  const [{ bundle, confirmation }, { shape, buildable }, { signal }] = [request, analysis, context]
  const old = context.store.projects.values.get(project)
  // If services are placed separately, images are looked up for all hosts: the service groups, and so their hosts, depend on the images' `VOLUME`s.
  const asked = placesServices(context, inquiry) ? ({ kind: 'any' } as const) : inquiry.placement.on
  const names = [...new Set(shape.services.map(({ image }) => image).filter(Boolean))]
  const hosts = context.clusterOf().nodes.filter(({ status }) => status === 'up')
  const on = asked ?? old?.placement.on ?? { kind: 'any' }
  const tied = old === undefined || asked !== undefined || on.kind === 'all' ? null : modeOf(old).pinnedHosts
  const nodes = tied ?? hosts.filter((node) => isAmong(on, node)).map(({ name }) => name)
  const question = { project, logins: bundle.logins, nodes, signal }
  const completed = (pinned: Pinned): Promise<Pinned> =>
    withPlatforms(context, pinned, { ...question, isPlan: !inquiry.isCarriedOut })
  if (confirmation !== undefined) {
    const { images } = confirmation
    if (!isDeepStrictEqual(Object.keys(images).toSorted(), names.toSorted()))
      throw badRequest('the confirmation is about other images; send that of a dry run of the same request')
    return completed({
      images,
      texts: Object.fromEntries(names.map((name) => [name, 'as in the plan'])),
      refusals: [],
    })
  }
  // No image is looked up while no host is up, since each would be refused for that one reason.
  if (hosts.length === 0) return { images: {}, texts: {}, refusals: [] }
  const options = { previous: old?.versions.at(-1)?.images, signal }
  const followsUnbuilt = from !== null && from.build === undefined
  const builtFor = [...nodes, ...standbyHosts(inquiry, old, hosts, nodes)]
  const builds = {
    ...question,
    nodes: builtFor,
    request,
    buildable,
    followsUnbuilt,
    namesHosts: asked !== undefined,
  }
  return pinWithBuilds(context, names, builds, async (others) => {
    const kept = Object.entries(edit?.images ?? {}).filter(([name]) => others.includes(name))
    const unknown = others.filter((name) => !kept.some(([each]) => each === name))
    const found = keepUnchangedImages(
      context,
      project,
      await context.pin(unknown, bundle.logins, nodes, options),
    )
    return completed({
      ...found,
      images: { ...found.images, ...Object.fromEntries(kept) },
      texts: {
        ...found.texts,
        ...Object.fromEntries(kept.map(([name]) => [name, 'as in the edited version'])),
      },
    })
  })
}

/** Returns the hosts that need a built image only as the standby. If the cluster chooses that host, it can take one of the platform of `nodes`. */
function standbyHosts(
  { standby: { on, isWanted } }: DeployInquiry,
  old: Project | undefined,
  hosts: readonly Node[],
  nodes: readonly string[],
): readonly string[] {
  if (!(isWanted ?? (on !== undefined || old?.standby?.isWanted))) return []
  const named = on === undefined || on === 'any' ? old?.standby?.node : on
  if (named) return [named]
  const { own = [], others = [] } = Object.groupBy(hosts, ({ name }) =>
    nodes.includes(name) ? 'own' : 'others',
  )
  const hasTwin = others.some(({ platform }) => own.some((each) => each.platform === platform))
  return hasTwin ? [] : others.map(({ name }) => name)
}

/**
 * Adds the CPU platforms to the images for which a registry has given only a digest. The platforms are in the manifest, whose download Docker Hub counts as
 * a pull. So they come from a stored version with the same digest if there is one, and a dry run downloads nothing unless the choice of hosts depends on it.
 */
async function withPlatforms(
  context: ProjectsContext,
  pinned: Pinned,
  { project, logins, nodes, isPlan, signal }: PlatformQuestion,
): Promise<Pinned> {
  const records = [...context.store.projects.values.values()]
  const running = groupsOf(project, records).flatMap((each) => versionOf(each, each.current) ?? [])
  const known = [
    // A running image's list of platforms is reused even if it is empty, since a different list would make a new version of unchanged files.
    ...running.flatMap(({ images }) => Object.values(images)),
    ...records
      .flatMap(({ versions }) => versions.flatMap(({ images }) => Object.values(images)))
      .filter(({ platforms }) => platforms.length > 0),
  ]
  const mayDownload = !isPlan || hostPlatforms(context.clusterOf()).length > 1
  const completed = async (name: string, image: PinnedImage): Promise<PinnedImage> => {
    const { digest } = image
    if (digest === undefined || image.platforms.length > 0) return image
    const platforms =
      known.find((each) => each.digest === digest)?.platforms ??
      (await context.platformsInRegistry(name, digest, { logins, nodes, mayDownload, signal }))
    return { ...image, platforms }
  }
  const images = await Promise.all(
    Object.entries(pinned.images).map(async ([name, image]) => [name, await completed(name, image)] as const),
  )
  signal.throwIfAborted()
  return { ...pinned, images: Object.fromEntries(images) }
}

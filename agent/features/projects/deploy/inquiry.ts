import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { DataSurvey } from '../../../../providers/projects/data/survey.ts'
import type { FormedGroup } from '../../../../providers/projects/groups/forming.ts'
import { groupsOf } from '../../../../providers/projects/groups/records.ts'
import type { Pinned } from '../../../../providers/projects/images/pin.ts'
import { modeOf } from '../../../../providers/projects/mode.ts'
import type { Project } from '../../../../providers/projects/project.ts'
import { versionOf } from '../../../../providers/projects/record.ts'
import { isAmong } from '../../../../providers/projects/schedule/eligibility.ts'
import { type Analysis, analyse } from '../../../../providers/projects/spec/analyse.ts'
import { isolated, isolationOf } from '../../../../providers/projects/spec/isolation.ts'
import type { ProjectShape } from '../../../../providers/projects/version.ts'
import { badRequest } from '../../../http/base/errors.ts'
import type { DeployRequest } from '../api/answers.ts'
import type { ProjectsContext } from '../api/context.ts'
import { withClusterNetworks } from '../networks/plan.ts'
import type { FromSource } from './from-source.ts'
import { inquireGroups, mayBeSplit } from './groups/inquiry.ts'
import { outlinesOf, type ServiceOutline } from './outline.ts'
import { inquireStandby, type StandbyInquiry } from './standby-inquiry.ts'
import { surveyFor } from './survey.ts'

/** What files, registries and hosts say about a deploy. Asking takes long, so it is done once, however often the write is tried. */
export interface DeployInquiry {
  readonly name: string
  readonly request: DeployRequest
  /** Null for files that the caller has sent. */
  readonly from: FromSource | null
  readonly analysis: Analysis
  /** The name for its bundle, unless a version has the same. */
  readonly bundle: string
  readonly outlines: ReadonlyMap<string, ServiceOutline>
  /** The same of the current version, with the name of its bundle; null if there is none. */
  readonly before: { readonly bundle: string; readonly outlines: ReadonlyMap<string, ServiceOutline> } | null
  readonly pinned: Pinned
  /** The `VOLUME`s of the pinned images and of those of the current version, by reference, as far as any host has these images. */
  readonly volumes: ReadonlyMap<string, readonly string[]>
  /** Null if the record says where the data are, or nothing is to be found. */
  readonly survey: DataSurvey | null
  readonly standby: StandbyInquiry
  /** If the project is or was split: the same for each of its records, the main one first. The plan then goes by those. */
  readonly groups?: readonly DeployInquiry[]
  /** Of one such record: its group in the new version. */
  readonly group?: FormedGroup | undefined
}

/** Changes nothing. @throws HttpError 400 for a confirmation of other images; the reason of the signal */
export async function inquire(
  context: ProjectsContext,
  name: string,
  request: DeployRequest,
  { from, signal }: { readonly from: FromSource | null; readonly signal: AbortSignal },
): Promise<DeployInquiry> {
  const old = context.store.projects.values.get(name)
  const read = withIsolationOf(old, await analyse(request.bundle, name, context.targetRules()))
  const maySplit = mayBeSplit(context, name, request, read)
  const analysis = await withClusterNetworks(context, read, { maySplit, signal })
  const { shape } = analysis
  const current = old && versionOf(old, old.current)
  const running = current && context.store.bundle(current.bundle)

  const [pinned, survey] = await Promise.all([
    pin(context, old, maySplit ? { ...request, placement: { on: { kind: 'any' } } } : request, shape, signal),
    surveyFor(context, name, shape, request, signal),
  ])
  const images = [
    pinned.images,
    ...groupsOf(name, context.store.projects.values.values()).map(
      (each) => versionOf(each, each.current)?.images ?? {},
    ),
  ].flatMap((each) => Object.entries(each))
  const volumes = await context.volumesOf(images, signal)
  const inquiry = {
    ...{ name, request, from, analysis, pinned, volumes, survey },

    bundle: randomUUID(),
    outlines: shape.services.length > 0 ? await outlinesOf(request.bundle, name) : new Map(),
    before: running ? { bundle: current.bundle, outlines: await outlinesOf(running, name) } : null,
  }
  if (maySplit) return inquireGroups(context, inquiry, signal)
  return { ...inquiry, standby: await inquireStandby(context, name, request, survey, signal) }
}

/** The name of the stored bundle of a project that equals that of the request; null if there is none. */
export function storedBundle(
  { store }: ProjectsContext,
  old: Project | null,
  request: DeployRequest,
): string | null {
  const names = new Set(old?.versions.map(({ bundle }) => bundle).toReversed())
  return names.values().find((name) => isDeepStrictEqual(store.bundle(name), request.bundle)) ?? null
}

/** The files of a restored copy are those of its original, so as written they would take its routes and write to its data. */
function withIsolationOf(old: Project | undefined, analysis: Analysis): Analysis {
  const isolation = isolationOf(old)
  if (isolation === undefined) return analysis
  const note = {
    where: '',
    message:
      'this project is a restored copy, so it still gets no routes, ports, labels, or external volumes and networks',
    remedy: 'for an ordinary project, deploy under a new name',
  }
  return { ...analysis, shape: isolated(analysis.shape, isolation), notes: [...analysis.notes, note] }
}

async function pin(
  context: ProjectsContext,
  old: Project | undefined,
  { bundle, confirmation, placement }: DeployRequest,
  shape: ProjectShape,
  signal: AbortSignal,
): Promise<Pinned> {
  const names = [...new Set(shape.services.map(({ image }) => image).filter(Boolean))]
  if (confirmation !== undefined) {
    const { images } = confirmation
    if (!isDeepStrictEqual(Object.keys(images).toSorted(), names.toSorted()))
      throw badRequest('the confirmation is about other images; send that of a dry run of the same request')
    return { images, texts: Object.fromEntries(names.map((name) => [name, 'as in the plan'])), refusals: [] }
  }
  const hosts = context.clusterOf().nodes.filter(({ status }) => status === 'up')
  // Without any host each image would be refused for that one reason.
  if (hosts.length === 0) return { images: {}, texts: {}, refusals: [] }
  const on = placement?.on ?? old?.placement.on ?? { kind: 'any' }
  const tied = old === undefined || placement?.on !== undefined ? null : modeOf(old).pinnedHosts
  const nodes = tied ?? hosts.filter((node) => isAmong(on, node)).map(({ name }) => name)
  return context.pin(names, bundle.logins, nodes, { previous: old?.versions.at(-1)?.images, signal })
}

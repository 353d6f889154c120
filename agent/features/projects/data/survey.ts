import type { DataSurvey } from '../../../../providers/projects/data/survey/survey.ts'
import { keyOn } from '../../../../providers/projects/model/by-host.ts'
import { modeOf } from '../../../../providers/projects/model/mode.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { hasDataByHost, isRemoved } from '../../../../providers/projects/model/record.ts'
import type { ProjectShape } from '../../../../providers/projects/model/version.ts'
import { valuesFor } from '../../../../providers/projects/schedule/host-values.ts'
import type { Analysis } from '../../../../providers/projects/spec/analyse.ts'
import { pathBelow } from '../../../../providers/projects/spec/mounts.ts'
import type { DeployInquiry } from '../planning/inquiry.ts'
import type { DeployStep, InquiryContext } from '../planning/step.ts'
import { allowNewFolders } from './adoption.ts'
import { withoutCheckout } from './checkout.ts'

/* The data of a project during a deploy. This step asks the hosts what they have, and `by-host.ts` says what becomes of it. */

/** Asks the hosts which data and containers they have of the project, and lets a first deploy create the folders that they lack. */
export const FIND_DATA: DeployStep = {
  async inquire(inquiry, context) {
    const { folders = {} } = context.store.projects.values.get(inquiry.name) ?? {}
    return {
      survey: await surveyData(inquiry, context),
      analysis: withRequiredFolders(
        inquiry.analysis,
        [inquiry.request.folder ?? [], Object.values(folders)].flat(),
      ),
    }
  },
  amend: (inquiry, { next, hosts }) => allowNewFolders(next, inquiry, hosts),
}

/** Asks the hosts which volumes and folders they have of a project. Returns null if its record already says so, or there are none to find. */
export async function surveyData(
  { name, analysis: { shape }, request, placement }: DeployInquiry,
  context: InquiryContext,
): Promise<DataSurvey | null> {
  if (shape.services.length === 0 || !mayFindData(context.store.projects.values.get(name), shape)) return null
  const on = placement.on ?? context.store.projects.values.get(name)?.placement.on
  const survey = await context.survey(name, shape, {
    signal: context.signal,
    ...(request.folder !== undefined && { folder: request.folder }),
    ...(on?.kind === 'all' && { isFolderOnAll: true }),
  })
  // Project hosts that were not asked count as not answering. Gossip omits a host from them while its Docker is down, or after `forget`.
  const cluster = context.clusterOf()
  const { nodes } = cluster
  const unasked = context
    .projectHosts()
    .filter((host) => !nodes.some((node) => node.name === host && node.platform !== null))
  const keys = (hasDataByHost([{ shape }]) ? nodes : []).flatMap((node) => {
    const values = valuesFor(context.store.projects.values.get(name), node.name, cluster)
    return (shape.byHost?.data ?? []).map(({ key }) => [keyOn(key, shape, values), key])
  })
  return {
    // A request names its folders as they are written, so it cannot tell whether one is empty whose path differs by host.
    ...(keys.length > 0 ? survey : withoutCheckout(survey, request, on, context.node)),
    ...(keys.length > 0 && { writtenKeys: Object.fromEntries(keys) }),
    silent: [...new Set([...survey.silent, ...unasked])].sort(),
  }
}

function mayFindData(old: Project | undefined, shape: ProjectShape): boolean {
  if (old === undefined || isRemoved(old) || old.current === null) return true
  return !modeOf(old).hasLocalData && shape.data.some(({ scope }) => scope === 'local')
}

/** Keeps hosts from creating the project's folder, or a parent of it, as an empty folder: a service that mounts it expects the project's files. */
function withRequiredFolders(analysis: Analysis, folders: readonly string[]): Analysis {
  const creatable = analysis.creatable.filter((key) =>
    folders.every((folder) => pathBelow(key.slice('path:'.length), folder) === null),
  )
  return { ...analysis, creatable }
}

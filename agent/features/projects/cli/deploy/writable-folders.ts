/* The part of `deploy` that concerns the edits of writable folders. */

import { type Amendment, adding } from '../../../../../providers/projects/model/amendment.ts'
import { without } from '../../../../../providers/projects/model/record.ts'
import { isAboutDifference } from '../../../../../providers/projects/spec/note-kinds.ts'
import type { ApiClient } from '../../../../cli/api-client.ts'
import { NO_LEADER, noLeaderForPlan } from '../../../../cli/no-leader.ts'
import type { DeployAnswer, DeployPlan, Refusal } from '../../contract/deploy/plan.ts'
import type { DeployRequest, ProjectFollowRequest } from '../../contract/deploy/request.ts'
import { call, isRefusedAs } from '../calls.ts'

const OLDER_AGENT = {
  where: null,
  kind: 'unused-folder',
  message: 'the agent runs a release before 0.8.0, so it copies no edits of writable folders to the hosts',
}

/** Sends a deploy request. If an agent before 0.8.0 rejects its fields `writableFolders` and `notes`, it is sent again without them. @throws CliError */
export async function sendDeploy(
  api: ApiClient,
  url: string,
  json: DeployRequest | ProjectFollowRequest,
): Promise<DeployAnswer> {
  try {
    return await call<DeployAnswer>(api, url, { method: 'PUT', json })
  } catch (error) {
    if (json.dryRun && isRefusedAs(error, NO_LEADER)) throw noLeaderForPlan()
    const isMalformed = isRefusedAs(error, 'HTTP_BAD_REQUEST')
    if (!isMalformed || !('bundle' in json) || !(json.writableFolders ?? json.notes)) throw error
    const { plan, project } = await sendDeploy(api, url, without(json, 'writableFolders', 'notes'))
    // Only the plans of agents before 0.8.0 lack `risks`. A newer agent had another reason to reject the request, so its error stands.
    if (plan.risks !== undefined) throw error
    if (!json.writableFolders?.some(({ isConfiguration }) => isConfiguration)) return { project, plan }
    return { project, plan: { ...plan, notes: [...plan.notes, OLDER_AGENT] } }
  }
}

/** Says that a deploy has nothing to do. If local writable folders may differ from those on the hosts, it does not claim that nothing changed. */
export function unchangedText({ notes }: DeployPlan): string {
  return notes.some(isAboutDifference)
    ? 'There is nothing to deploy, but the services may not have all that is in the writable folders here; --verbose shows all notes.'
    : 'Nothing has changed since the last deploy.'
}

/** Returns two deploy commands that resolve conflicts between local edits and files that the application changed: one keeps each side. */
export function conflictLines(
  refusals: readonly Refusal[],
  commandWith: (amendment: Amendment) => string,
): readonly string[] {
  const paths = refusals.flatMap(({ conflicts = [] }) => conflicts)
  if (paths.length === 0) return []
  return [
    '',
    "To keep the application's files:",
    `  ${commandWith(adding('--keep-live', ...paths))}`,
    'To replace them with yours:',
    `  ${commandWith(adding('--overwrite', ...paths))}`,
  ]
}

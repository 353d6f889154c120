/* Deploys files as the command does: the plan first, then what needs consent, then exactly that plan, and at last its progress. */

import { startWarnings } from '../../../features/projects/cli/procedures/deploy.ts'
import type { Refusal } from '../../../features/projects/contract/deploy/plan.ts'
import type { SaveAnswer, SaveRequest } from '../../../features/projects/contract/editing.ts'
import { type Api, ApiError, url } from '../data/api.ts'
import type { Question } from '../data/app.ts'
import { CONFLICT } from '../data/editing/lines.ts'
import { demandPrivacy } from '../data/privacy.ts'
import { joined } from '../data/words.ts'
import { Field } from '../parts/dialog.tsx'
import { Differences } from '../parts/editing/differences.tsx'
import { Plan } from '../parts/editing/plan.tsx'
import { askPassword, offerRestore, withNewPassword } from './deploy-backups.tsx'
import { deployProgress } from './deploy-progress.ts'

/** The agent may ask registries and all hosts for a plan, which takes minutes on an overloaded host. */
export const PLAN_MS_MAX = 420_000

const ON_OPTIONS = {
  where: null,
  message: 'The options with two dashes are those of `constellation deploy`.',
  remedy:
    'Here, use the switches on the summary, or the key of the same name below `x-constellation.deploy` in the Compose file.',
}

/** A deploy that a person has asked for. */
export interface Deploy {
  readonly api: Api
  readonly name: string
  readonly request: SaveRequest
  /** Is called when the agent has accepted the files as this version. */
  readonly onAccepted?: (version: number) => void
}

/** The reasons why files cannot be deployed. */
export class RefusedPlan extends Error {
  readonly refusals: readonly Pick<Refusal, 'where' | 'message' | 'remedy'>[]

  constructor(refusals: RefusedPlan['refusals']) {
    const texts = refusals.map(({ where, message, remedy }) =>
      joined([joined([where, message], ': '), remedy], '\n  '),
    )
    super(texts.join('\n'))
    this.refusals = refusals
  }
}

/** The files on which an edit is based are no longer in force, so the same request can never succeed. */
class OutdatedFiles extends Error {}

/**
 * Asks for the plan, and answers the next question, or a sentence if there is nothing to do.
 * @param lead what the question says first
 * @throws RefusedPlan, ApiError
 */
export async function planDeploy(deploy: Deploy, lead = ''): Promise<Question | string> {
  demandPrivacy()
  refuseConflicts(deploy.request)
  const answer = await send(deploy, { dryRun: true })
  const { backups: { locked, found } = {}, refusals, changesNothing, version } = answer.plan
  const planWith = (backups: SaveRequest['backups'] = {}): Promise<Question | string> =>
    planDeploy({
      ...deploy,
      request: { ...deploy.request, backups: { ...deploy.request.backups, ...backups } },
    })
  if (locked) return askPassword(deploy, locked, planWith)
  if (found) return offerRestore(deploy, answer.plan, found, planWith)
  if (refusals.length > 0)
    throw new RefusedPlan(refusals.some(namesOption) ? [...refusals, ON_OPTIONS] : refusals)
  if (!changesNothing) return confirm(deploy, answer, lead)
  deploy.onAccepted?.(version)
  return `${deploy.name} already runs this.`
}

/** Tells whether a remedy names an option of `deploy` outside a whole command, as it does while the files hold no settings. */
function namesOption({ remedy }: Refusal): boolean {
  return / --[a-z]/.test(remedy.replace(/`[^`]*`/g, ''))
}

/** Marks in an env file would pass as part of a value that spans lines. */
function refuseConflicts({ changes }: SaveRequest): void {
  const refusals = changes.flatMap((change) => {
    const mark = 'text' in change ? CONFLICT.exec(change.text ?? '') : null
    if (mark === null) return []
    const where = `${change.path}:${mark.input.slice(0, mark.index).split('\n').length}`
    return {
      where,
      message: 'a conflict is left',
      remedy: 'keep the right lines, and delete the three marks',
    }
  })
  if (refusals.length > 0) throw new RefusedPlan(refusals)
}

function confirm(deploy: Deploy, { differences, plan }: SaveAnswer, lead: string): Question {
  const { api, name } = deploy
  const doubts = (plan.backups?.doubts ?? []).map((text) => `${text}. Store the backups on the system disk.`)
  const carryOut = async (password?: string): Promise<Question | string> => {
    try {
      const { project } = await send(deploy, {
        ...(plan.confirmation && { confirmation: plan.confirmation }),
        ...(plan.losses && { acceptLosses: true }),
        ...(password && { backups: { ...deploy.request.backups, password } }),
      })
      if (project === null) throw new Error('The agent has answered only a plan.')
      deploy.onAccepted?.(plan.version)
      return deployProgress(api, plan, project)
    } catch (error) {
      if (error instanceof OutdatedFiles)
        return { title: `Somebody else has changed ${name}`, says: error.message }
      if (!(error instanceof ApiError && error.fields.code === 'PRJ_PLAN_CHANGED')) throw error
      return planDeploy(deploy, 'The cluster has changed meanwhile, so this is the new plan.')
    }
  }
  return {
    title: `Deploy version ${plan.version} of ${name}?`,
    says: lead || 'Nothing has changed yet.',
    verb: 'Deploy',
    fields: (
      <>
        <Differences of={differences} />
        <Plan of={plan} />
        {plan.backups?.sharesPassword && <p>These backups use the same password as your earlier ones.</p>}
        {[...startWarnings(plan), ...doubts].map((warning) => (
          <label key={warning} class="warn">
            <input type="checkbox" required /> {warning}
          </label>
        ))}
        {plan.losses && (
          <Field label={`To accept the losses, type ${name}`}>
            <input name="losses" required />
          </Field>
        )}
      </>
    ),
    async run(field) {
      if (plan.losses && field('losses').trim() !== name)
        throw new Error(`Type ${name}. Nothing was deployed.`)
      return plan.backups?.needsPassword ? withNewPassword(deploy, carryOut) : carryOut()
    },
  }
}

async function send({ api, name, request }: Deploy, more: Partial<SaveRequest>): Promise<SaveAnswer> {
  const body = JSON.stringify({ ...request, ...more })
  const init = { method: 'PUT', body, signal: AbortSignal.timeout(PLAN_MS_MAX) }
  try {
    return await (await api.send(url`api/v1/projects/${name}/compose`, init)).json()
  } catch (error) {
    if (!(error instanceof ApiError && error.fields.code === 'PRJ_FILES_CHANGED')) throw error
    // The agent's remedy is to begin again, but the page has kept the edit.
    const next =
      request.changes.length > 0
        ? 'Your text is kept, and the editor offers to merge it'
        : 'Close this, and try again'
    throw new OutdatedFiles(
      `Nothing was deployed, because ${error.fields.problem ?? error.message}. ${next}.`,
      {
        cause: error,
      },
    )
  }
}

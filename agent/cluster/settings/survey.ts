import type { Member, Membership } from '../../../discovery/membership/types.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import { formatProblem } from '../../config/errors.ts'
import { announcementOf, valuesInForce } from './announcement.ts'
import { effectiveConfig } from './effective.ts'
import { clusterSettings } from './groups.ts'
import type { NodeSettings } from './node-settings.ts'
import { isRecord, type SettingsRecord } from './record.ts'

/** What a node says about its settings, and about a record that it was shown. */
interface NodeReport {
  /** The settings of the cluster that its release has. */
  readonly known: readonly string[]
  readonly values: Readonly<Record<string, unknown>>
  readonly pending: readonly string[]
  readonly ignores: boolean
  /** What it could not apply of that record, apart from what it cannot apply today. */
  readonly objections: readonly { readonly key: string | null; readonly text: string }[]
}

/** A living member and its report; null if it did not answer. */
export interface Surveyed {
  readonly member: Member
  readonly report: NodeReport | null
}

export interface SettingsSurveyCollaborators {
  readonly settings: NodeSettings
  readonly reports: NodeReports
  readonly membership: Pick<Membership, 'local' | 'members'>
}

const REPORT = 'settings'
const ANSWER_MS = 2000
/** Stands for a node of a release that cannot be asked. */
const KNOWS_NONE: NodeReport = { known: [], values: {}, pending: [], ignores: false, objections: [] }

/** Asks the nodes about their settings, and answers when they ask. It needs no leader. */
export class SettingsSurvey {
  readonly #with: SettingsSurveyCollaborators

  constructor(collaborators: SettingsSurveyCollaborators) {
    this.#with = collaborators
    collaborators.reports.offer(REPORT, (record) => this.#report(isRecord(record) ? record : {}))
  }

  /** Shows a record to all living members, this one too. Never rejects. */
  async ask(record: SettingsRecord): Promise<readonly Surveyed[]> {
    const { reports, membership } = this.#with
    const living = membership.members().filter(({ status }) => status === 'alive' || status === 'suspect')
    const able = living.filter(
      ({ id, meta }) => id === membership.local().id || announcementOf(meta) !== null,
    )
    const { answers, missing } = await reports.askAll(able, {
      name: REPORT,
      question: () => record,
      read: readReport,
      timeoutMs: ANSWER_MS,
    })
    return living.map((member) => ({
      member,
      report: missing.has(member) ? null : (answers.get(member) ?? KNOWS_NONE),
    }))
  }

  #report(record: SettingsRecord): NodeReport {
    const { settings } = this.#with
    const { own, running, pending, effective } = settings
    const today = new Set(settings.problemsOf(effective).map(formatProblem))
    const objections = settings
      .problemsOf(effectiveConfig(own, record))
      .map((problem) => ({ key: problem.key, text: formatProblem(problem) }))
      .filter(({ text }) => !today.has(text))
    return {
      known: clusterSettings(own.origin.schema).map(({ path }) => path),
      values: valuesInForce(running),
      pending,
      ignores: own.cluster.ignoreSettings,
      objections,
    }
  }
}

function readReport(answer: unknown): NodeReport {
  const { known, values, pending, objections } = Object(answer)
  if (values && [known, pending, objections].every(Array.isArray)) return answer as NodeReport
  throw new Error('the report is malformed')
}

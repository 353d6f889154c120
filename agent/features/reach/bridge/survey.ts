import { type Static, Type } from 'typebox'
import { BRIDGE_RANGE } from '../../../../providers/reach/addresses.ts'
import type { Host } from '../../../contract/host.ts'
import type { Routes } from '../../../http/route-table.ts'
import { isLocalRange } from './local-route.ts'

const REPORT = 'bridge-route'
const ASK_MS = 2000

const SurveySchema = Type.Object({
  range: Type.String({ description: 'providers.reach.range, as it is in force on this node' }),
  missing: Type.Array(Type.String(), {
    description: `Members that have no local route for ${BRIDGE_RANGE}, or gave no answer`,
  }),
})

/** Whether the cluster can move its local addresses to the range for bridge networks. */
export type BridgeSurvey = Static<typeof SurveySchema>

/** Answers the other nodes from now on. Returns a function that asks them all, and never rejects. */
export function bridgeSurvey(
  { reports, membership }: Pick<Host, 'reports' | 'membership'>,
  range: () => string,
): () => Promise<BridgeSurvey> {
  reports.offer(REPORT, () => isLocalRange(BRIDGE_RANGE))
  return async () => {
    const members = membership.members().filter(({ status }) => status !== 'left')
    const { answers } = await reports.askAll(
      members.filter(({ status }) => status !== 'failed'),
      { name: REPORT, question: () => null, read: (answer) => answer === true, timeoutMs: ASK_MS },
    )
    const missing = members.filter((member) => !answers.get(member)).map(({ name }) => name)
    return { range: range(), missing: missing.sort() }
  }
}

/** /api/v1/bridge. */
export function addBridgeRoute(routes: Routes, survey: () => Promise<BridgeSurvey>): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/bridge',
    permission: 'operator:read',
    summary: 'Which hosts lack the route with which containers in bridge networks reach tunnels.',
    responses: { 200: { description: 'OK', json: SurveySchema } },
    answer: survey,
  })
}

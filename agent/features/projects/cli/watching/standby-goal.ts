import type { ProjectDetail } from '../../api/answers.ts'
import { groupIn } from '../groups.ts'
import type { WatchGoal } from './goals.ts'

/**
 * Extends the goal of a deploy until the standby could take over, or is gone if it is not wanted. The scheduler begins a conversion
 * only after the rollout, so the id of that move is not known in advance.
 */
export function thenStandby(goal: WatchGoal, first: ProjectDetail, isWanted: boolean): WatchGoal {
  const known = new Set(first.outcomes.map(({ of }) => of))
  return (project) => {
    const verdict = goal(project)
    const group = project && groupIn(project, first.summary.name)
    if (group === null) return verdict
    const { standby, move, outcomes } = group
    const moved = outcomes.find(({ of }) => typeof of === 'string' && !known.has(of))
    if (moved !== undefined && moved.result !== 'done') return { result: 'failed', text: moved.text }
    if (verdict?.result !== 'done') return verdict
    if (move !== null || standby?.state === 'converting') return null
    const done = project?.groups ? verdict.text : (moved?.text ?? verdict.text)
    if (standby === undefined)
      return { result: isWanted ? 'failed' : 'done', text: moved?.text ?? `${done}; it has no standby` }
    if (!isWanted) return { result: 'failed', text: 'somebody has asked for a standby again' }
    if (standby.state === 'armed' || standby.state === 'manual' || standby.lacksVoter)
      return { result: 'done', text: `${done}; ${standby.text}` }
    // After a long first copy the standby lags until it has caught up.
    if (standby.state === 'filling' || standby.receivedBytes) return null
    return { result: 'open', text: `${done}, but is not protected: ${standby.text}`, isDoubtful: true }
  }
}

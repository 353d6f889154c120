/* Groups that were restored together share one version, so they go back together if the start of one of them fails. */

import { labelOf } from '../model/groups.ts'
import type { Move, Project } from '../project.ts'
import { without } from '../record.ts'
import { assign } from '../schedule/assigning.ts'
import { advanceOperation } from '../schedule/operations/advance.ts'
import { whyNoReturn, withReturn } from '../schedule/operations/returning.ts'
import type { Operation } from '../schedule/operations/rules.ts'
import { whyStartFails } from '../schedule/operations/starting.ts'
import { isOnProbation, isReturning } from '../schedule/operations/together.ts'
import { endMove } from '../schedule/way-back.ts'
import type { ViewOfGroup } from './rollout.ts'

/** Takes the step that `isMovedTogether` is about. Returns `groups` itself if there is nothing to do. */
export function advanceReturnOfGroups(groups: readonly Project[], viewOf: ViewOfGroup): readonly Project[] {
  const [starting, returning] = [groups.filter(isOnProbation), groups.filter(isReturning)]
  const changed = starting.length > 0 ? judged(starting, viewOf) : advanced(returning, viewOf)
  if (changed.size === 0) return groups
  return groups.map((each) => {
    const next = changed.get(each)
    return next ? assign(next, viewOf(each)) : each
  })
}

function judged(groups: readonly Project[], viewOf: ViewOfGroup): ReadonlyMap<Project, Project> {
  const moveOf = ({ move }: Project): Move => move as Move
  const operationIn = (project: Project): Operation => ({
    project,
    move: moveOf(project),
    cluster: viewOf(project),
  })
  const inAll = (change: (record: Project) => Project) => new Map(groups.map((each) => [each, change(each)]))
  const together = groups.map(({ name }) => name)
  const [text] = groups.flatMap((each) => {
    const reason = whyStartFails(operationIn(each))
    return reason === null
      ? []
      : `the group of ${labelOf(each)} does not run on ${moveOf(each).to}: ${reason}`
  })
  const canReturn = groups.every(
    (each) =>
      moveOf(each).backup?.together?.length === groups.length && whyNoReturn(operationIn(each)) === null,
  )
  if (text !== undefined && canReturn)
    return inAll((each) => withReturn(operationIn(each), { of: moveOf(each).id, text, together }))
  const results = groups.map((each) => advanceOperation(each, viewOf(each)))
  const isDecided =
    results.every(({ move }) => move === null) ||
    results.some(({ move, outcomes }) => move === null && outcomes.at(-1)?.result !== 'done')
  // Without a way back each group ends its move by itself.
  return isDecided ? inAll((each) => ({ ...each, move: without(moveOf(each), 'before') })) : new Map()
}

/** The groups stop one by one, and one transaction gives all of them their former data and version. */
function advanced(groups: readonly Project[], viewOf: ViewOfGroup): ReadonlyMap<Project, Project> {
  const tried = new Map(groups.map((each) => [each, advanceOperation(each, viewOf(each))]))
  const results = [...tried.values()]
  const isCut = groups.some(({ move }) => move?.undoes?.together?.length !== groups.length)
  const failure = isCut
    ? 'it has ended in another group'
    : results.find(({ move }) => move === null)?.outcomes.at(-1)?.text
  if (failure !== undefined)
    return new Map(
      groups.map((each) => [each, endMove(each, each.move as Move, 'failed', failure, viewOf(each).nowMs)]),
    )
  if (results.every(({ move }) => move?.step === 'starting')) return tried
  return new Map([...tried].filter(([each, next]) => next !== each && next.move?.step !== 'starting'))
}

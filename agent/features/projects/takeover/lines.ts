import { lasting } from '../../../../runtime/words.ts'
import { separationLines } from '../account/separation.ts'
import type { ProjectDetail } from '../api/answers.ts'
import type { GroupRescue, TakeoverPlan } from '../api/standby-answers.ts'

/** Says what a takeover does to the data of one project or group. */
export function copyLines(
  {
    address,
    ageMs,
    reason,
  }: { readonly address: string; readonly ageMs?: number | null; readonly reason?: string | undefined },
  from: string,
  to: string,
): readonly string[] {
  return [
    ageMs == null
      ? `${to} does not say how old its copy is.`
      : `The copy on ${to} is ${lasting(ageMs)} old. That includes any time for which ${from} has been off.`,
    ...(reason ? [`The start will probably fail: ${reason}.`] : []),
    `${address} starts on ${to} without the writes that ${from} has accepted since. Those are kept aside on ${from}, and never merged.`,
  ]
}

/** Says what a takeover in a cluster of two does to each group of a project. */
export function riskLines({ own, other, groups }: TakeoverPlan, project: ProjectDetail): readonly string[] {
  const linesOf = (group: GroupRescue): readonly string[] =>
    group.step === 'takeover'
      ? copyLines(group, other, own)
      : [`${group.address} ${group.step === 'none' ? 'stays' : 'starts'} on ${own}.`]
  return [...groups.flatMap(linesOf), ...separationLines(project, other)]
}

/** Names a project that a takeover has left on the other host, and what brings it back. */
export function stillDownLine({ address, step, reason }: GroupRescue): string {
  const way = step === 'impossible' ? reason : `run \`sudo constellation projects takeover ${address}\``
  return `${address} is still down: ${way}`
}

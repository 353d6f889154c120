import type { Strategy } from '../../../../providers/projects/project.ts'
import { dataName } from '../../../../providers/projects/version.ts'
import { formatGoDuration } from '../../../../runtime/duration.ts'
import { lasting } from '../../../../runtime/words.ts'
import { section } from '../../../cli/table.ts'
import type { DeployPlan, Refusal } from '../api/answers.ts'
import { placementText, shortDigests } from './words.ts'

/** What a deploy is going to do, for people. */
export function planLines(plan: DeployPlan): readonly string[] {
  const { project, from, version } = plan
  const change = from === null || from === version ? '' : `, in the place of ${from}`
  const where = plan.hosts.length === 0 ? [] : [`${plan.hosts.join(', ')} (${placementText(plan.placement)})`]
  return [
    ...section('Project', [`${project}, version ${version}${change}`]),
    ...section('Hosts', where),
    ...section('Update', strategyText(plan.strategy)),
    ...section(
      'Services',
      plan.services.map(({ name, text, downMs }) => [
        name,
        downMs === null ? text : `${text}; last time it was down for ${lasting(downMs)}`,
      ]),
    ),
    ...section('Health', healthText(plan)),
    ...section(
      'Images',
      plan.images.map(({ name, text }) => [shortDigests(name), shortDigests(text)]),
    ),
    ...section(
      'Data',
      plan.data.map(({ key, text }) => [dataName(key), text]),
    ),
    ...section('Survives', plan.survival?.lines ?? []),
    ...section('Backup', plan.backup === undefined ? [] : [plan.backup]),
    ...section('Secrets', plan.secrets.length === 0 ? [] : [plan.secrets.join(', ')]),
    ...section(
      'Sources',
      (plan.sources ?? []).map(({ name, use, text }) => [
        name,
        use === 'follows' ? `is followed, from ${text}` : text,
      ]),
    ),
    ...section('Adopts', plan.adopts.length === 0 ? [] : [`what it has on ${plan.adopts.join(', ')}`]),
    ...section('Notes', plan.notes.map(placed)),
  ]
}

/** Each refusal with its remedy below it. */
export function refusalLines(refusals: readonly Refusal[]): readonly string[] {
  return refusals.flatMap((refusal) => [placed(refusal), ...(refusal.remedy ? [`  ${refusal.remedy}`] : [])])
}

/** The last line after refusals. */
export function refusedText({ project, refusals }: Pick<DeployPlan, 'project' | 'refusals'>): string {
  return `"${project}" is refused for ${refusals.length === 1 ? 'this reason' : 'these reasons'}; nothing has changed`
}

function placed({ where, message }: Pick<Refusal, 'where' | 'message'>): string {
  return where ? `${where}: ${message}` : message
}

function healthText({ healthyWithinMs, services }: DeployPlan): readonly string[] {
  if (healthyWithinMs === undefined || services.every(({ action }) => action === 'unchanged')) return []
  return [
    `a new container has ${formatGoDuration(healthyWithinMs)} to get healthy (--healthy-within), or the deploy is rolled back`,
  ]
}

function strategyText(strategy: Strategy): readonly string[] {
  if (strategy.kind === 'canary')
    return [`${strategy.percent}% of the requests go to the new version, until you promote it`]
  return strategy.kind === 'keep-old'
    ? ['all requests switch at once; the old version runs on until you promote']
    : []
}

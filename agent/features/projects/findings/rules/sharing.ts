import { othersIn, separatedItems } from '../../../../../providers/projects/data/account/sharing.ts'
import { itemText } from '../../../../../providers/projects/model/data-keys.ts'
import { abridged } from '../../../../../runtime/text.ts'
import { explained, type Finding } from '../../../../findings/finding.ts'
import { finding } from '../codes.ts'
import type { ProjectFacts } from './facts.ts'
import { titleOf } from './with-names.ts'

/** Reports the data that a project shared with others until a restore or a takeover gave it a copy of its own. */
export function separatedData({ project, cluster }: ProjectFacts): readonly Finding[] {
  const items = separatedItems(project, cluster.projects)
  if (items.length === 0) return []
  const others = othersIn(items, cluster.projects).map((name) => `"${name}"`)
  const places = new Set(items.map(({ key, node }) => `${itemText(key)} on ${node}`))
  return [
    finding('project-data-separated', {
      node: null,
      subject: project.name,
      ...explained(
        `${titleOf(project)} no longer shares its data with ${abridged(others, 3)}`,
        `they shared ${abridged([...places], 3)}`,
      ),
    }),
  ]
}

import type { TakenNames } from '../../../../providers/projects/data/data-host.ts'
import { placeText } from '../../../../providers/projects/data/places.ts'
import { projectOf } from '../../../../providers/projects/model/groups.ts'
import { isPooled } from '../../../../providers/projects/model/pooled.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { abridged } from '../../../../runtime/text.ts'
import type { Finding } from '../../../findings/finding.ts'
import { finding } from './codes.ts'
import { withNames } from './rules/with-names.ts'

/** Reports the names of Compose files that have other data than their project, on the host that has the project's data. */
export function takenNameFindings(node: string, projects: Iterable<Project>, taken: TakenNames): Finding[] {
  return [...projects].flatMap((project) => {
    const { name, homes } = project
    const places = [
      taken.byFolders.get(name) ?? [],
      (isPooled(project) && taken.byPool.get(name)) || [],
    ].flat()
    if (places.length === 0 || !homes.some((home) => home.node === node)) return []
    const names = abridged([...new Set(places.map((place) => placeText(place)))], 3)
    const seen = `the project "${name}" does not use ${names} on ${node}, although its Compose file names that`
    return withNames(finding('project-name-taken', { node, subject: name, seen }), projectOf(project))
  })
}

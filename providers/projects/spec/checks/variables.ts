import { posix } from 'node:path'
import { abridged } from '../../../../runtime/text.ts'
import type { Tree, UnsetVariable } from '../../../compose/tree.ts'
import { fieldOf, writtenText } from '../../../compose/values.ts'
import { isReserved, OF_THE_USER, WRITE_IN_FULL } from '../environment.ts'
import { environmentOf, type LoadedProject, SET_IT } from '../load.ts'
import type { Remarks } from '../remark.ts'

/** Compose has these on a host, where they would beat `.env` and defaults. */
const OF_THE_HOST = ['PATH', 'DOCKER_HOST', 'DOCKER_CONFIG']
const NAMES_SHOWN_MAX = 5

/** Refuses variables that are not set where it matters: Compose would put nothing in their place, also in paths and passwords. */
export function checkVariables({ project, services, unset }: LoadedProject, remarks: Remarks): void {
  const idle = new Set(project.root === null ? [] : [...walk(project.root)].map(({ where }) => where))
  const tops = project.root?.kind === 'map' ? [...project.root.entries] : []
  const used = [
    ...[...services.values()].map(({ tree }) => tree),
    ...tops
      .filter(([key]) => key !== 'services' && !/^x-(?!constellation$)/.test(key))
      .map(([, tree]) => tree),
  ].flatMap((tree) => [...walk(tree)])
  for (const { where } of used) idle.delete(where)
  const named = new Set(OF_THE_HOST)
  for (const name of OF_THE_HOST.filter((each) => project.asked.has(each))) {
    const uses = new RegExp(`\\$\\{?${name}\\b|^${name}$`)
    const where = used.find((tree) => uses.test(writtenText(tree).replaceAll('$$', '')))?.where ?? ''
    const remedy = `give the variable another name; write $$${name} for that of the container`
    remarks.refuse(where, `the files use the variable ${name}, which would get the agent's value`, remedy)
  }
  const wanted = unset.filter(({ where }) => !idle.has(where))
  for (const each of wanted) {
    if (each.isInEnvFile || !named.has(each.name)) refuseUnset(each, remarks)
    if (!each.isInEnvFile) named.add(each.name)
  }
  for (const { where } of wanted) remarks.settle(where)
  notePwd(used, remarks)
  for (const service of services.values()) {
    const empty = [...environmentOf(service, project)].flatMap(([name, value]) =>
      value === undefined ? [name] : [],
    )
    const where = fieldOf(service.tree, 'environment')?.where
    if (where === undefined || empty.length === 0) continue
    remarks.note(
      where,
      `"${service.name}" gets no value for ${abridged(empty, NAMES_SHOWN_MAX)}`,
      `if it needs one, ${SET_IT}`,
      { kind: 'empty-variable', subject: `"${service.name}" for ${abridged(empty, NAMES_SHOWN_MAX)}` },
    )
  }
}

function refuseUnset({ name, where, isInEnvFile }: UnsetVariable, remarks: Remarks): void {
  if (isInEnvFile) {
    const remedy =
      'if the $ belongs to the value, put the value in single quotes; else write the variable out'
    remarks.refuse(where, 'this value uses a variable that is not set', remedy)
    return
  }
  const remedy = OF_THE_USER.has(name)
    ? WRITE_IN_FULL
    : `${isReserved(name) ? 'set it in .env' : SET_IT}; or write \${${name}:-} if it may be empty, or $$ for a dollar sign`
  const why = isReserved(name) ? 'is not taken from your environment' : 'is not set'
  remarks.refuse(where, `the variable ${name} ${why}`, remedy)
}

function notePwd(used: readonly Tree[], remarks: Remarks): void {
  for (const tree of used) {
    if (tree.kind !== 'scalar' || !/\$\{?PWD\b/.test(tree.written?.replaceAll('$$', '') ?? '')) continue
    if (tree.scope === undefined)
      remarks.note(tree.where, 'PWD is ".": the folder of the project differs on each host', '', {
        kind: 'working-directory',
      })
    else if (posix.normalize(tree.scope.folder) !== '.')
      remarks.refuse(
        tree.where,
        'PWD has no meaning in a file of another folder',
        'write a path relative to that file',
      )
  }
}

function* walk(tree: Tree): Iterable<Tree> {
  yield tree
  if (tree.kind === 'list') for (const item of tree.items) yield* walk(item)
  if (tree.kind === 'map') for (const inner of tree.entries.values()) yield* walk(inner)
}

import { posix } from 'node:path'
import { abridged } from '../../../../runtime/text.ts'
import type { Tree, UnsetVariable } from '../../../compose/tree.ts'
import { fieldOf, writtenText } from '../../../compose/values.ts'
import { type Amendment, adding } from '../../model/amendment.ts'
import { isReserved, NAME_HOME, OF_THE_USER, WRITE_IN_FULL } from '../environment.ts'
import { environmentOf, type LoadedProject, remarkOf, SET_IT } from '../load.ts'
import type { Remarks } from '../remark.ts'

/** Compose has these on a host, where they would beat `.env` and defaults. */
const OF_THE_HOST = ['PATH', 'DOCKER_HOST', 'DOCKER_CONFIG']
const NAMES_SHOWN_MAX = 5
const ALLOW_UNSET: Amendment = {
  ...adding('--allow-unset'),
  caveat:
    'with --allow-unset these variables are empty, even in a password or a path; set those that need a value in .env',
}

/** Refuses variables that are not set where it matters: Compose would put nothing in their place, also in paths and passwords. With `allowsUnset` it notes them. */
export function checkVariables(
  { project, services, unset }: LoadedProject,
  remarks: Remarks,
  allowsUnset: boolean,
): void {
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
  const wanted = [
    // Compose demands a required variable even for a service that does not run.
    ...unset.filter(({ requirement }) => requirement),
    ...unset.filter(({ where, requirement }) => !requirement && !idle.has(where)),
  ]
  const isAllowed = (each: UnsetVariable): boolean => allowsUnset && mayBeEmpty(each)
  for (const each of wanted) {
    const report = isAllowed(each) ? noteUnset : refuseUnset
    if (each.isInEnvFile || !named.has(each.name)) report(each, remarks)
    if (!each.isInEnvFile) named.add(each.name)
  }
  for (const each of wanted) if (!isAllowed(each)) remarks.settle(each.where)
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

/** Compose would have a value for a variable of the user and may have one for a reserved variable, so those never count as empty. */
function mayBeEmpty({ name, requirement }: UnsetVariable): boolean {
  return requirement === undefined && !OF_THE_USER.has(name) && !isReserved(name)
}

function noteUnset({ name, where, isInEnvFile }: UnsetVariable, remarks: Remarks): void {
  const subject = isInEnvFile ? `a variable in ${where}` : name
  remarks.note(where, `${subject} is not set, and counts as empty`, '', { kind: 'unset-variable', subject })
}

function refuseUnset(variable: UnsetVariable, remarks: Remarks): void {
  const { name, where, isInEnvFile, requirement } = variable
  const message = `the variable ${name} is not set`
  if (requirement) remarks.refuse(where, remarkOf(requirement).message, SET_IT)
  else if (name === 'HOME') remarks.refuse(where, message, ...NAME_HOME)
  else if (isInEnvFile)
    remarks.refuse(
      where,
      'this value uses a variable that is not set',
      'if the $ belongs to the value, put the value in single quotes; else write the variable out',
      mayBeEmpty(variable) ? ALLOW_UNSET : undefined,
    )
  else if (OF_THE_USER.has(name)) remarks.refuse(where, message, WRITE_IN_FULL)
  else if (isReserved(name))
    remarks.refuse(where, `the variable ${name} is not taken from your environment`, 'set it in .env')
  else
    remarks.refuse(
      where,
      message,
      `${SET_IT}; or add --allow-unset if it may be empty, or write $$ for a dollar sign`,
      ALLOW_UNSET,
    )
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

import { posix } from 'node:path'
import type { Tree, UnsetVariable } from '../../compose/tree.ts'
import { entriesOf } from '../../compose/values.ts'
import type { Loaded } from './load.ts'
import type { Remarks } from './remark.ts'

/** Names and values; undefined = not set. */
export type Environment = Readonly<Record<string, string | undefined>>

/** `sudo` replaces these by those of root. */
const OF_THE_USER = new Set(['HOME', 'USER', 'LOGNAME'])

/** What to do about a path below a home folder that is not known. */
export const WRITE_IN_FULL = 'write it out, such as /home/alice: under sudo it could mean either you or root'

/** Whether a variable would steer the program that runs a project on a host, and not only fill in its files. */
export function isReserved(name: string): boolean {
  return (
    name !== 'COMPOSE_PROFILES' &&
    /^(PATH|(LD|DOCKER|COMPOSE|BUILDX|BUILDKIT)_.*)$/.test(name) &&
    !isOwn(name)
  )
}

/** People name variables of their own like this, such as DOCKER_DATA. */
function isOwn(name: string): boolean {
  const steering =
    /^DOCKER_(HOST|CONTEXT|CONFIG|CERT_PATH|TLS.*|API_VERSION|DEFAULT_PLATFORM|CLI_.*|AUTH_CONFIG|CONTENT_TRUST.*|CUSTOM_HEADERS)$/
  return name.startsWith('DOCKER_') && !steering.test(name)
}

/** The part of the caller's environment that the files of a project may use. */
export function offered(env: Environment): Environment {
  const isSudo = (env.SUDO_USER ?? 'root') !== 'root'
  const kept = Object.entries(env).filter(([name]) => !isReserved(name) && !(isSudo && OF_THE_USER.has(name)))
  // `${PWD}/data` means `./data`. The caller's own folder does not exist on the hosts.
  return { ...Object.fromEntries(kept), PWD: '.' }
}

/** Refuses variables that are not set where it matters: Compose would put nothing in their place, also in paths and passwords. */
export function checkVariables({ project, services, unset }: Loaded, remarks: Remarks): void {
  const idle = new Set(project.root === null ? [] : [...walk(project.root)].map(({ where }) => where))
  const tops = project.root?.kind === 'map' ? [...project.root.entries] : []
  const used = [
    ...[...services.values()].map(({ tree }) => tree),
    ...tops
      .filter(([key]) => key !== 'services' && !/^x-(?!constellation$)/.test(key))
      .map(([, tree]) => tree),
  ].flatMap((tree) => [...walk(tree)])
  for (const { where } of used) idle.delete(where)
  const named = new Set<string>()
  const wanted = unset.filter(({ where }) => !idle.has(where))
  for (const each of wanted) {
    if (each.isInEnvFile || !named.has(each.name)) refuseUnset(each, remarks)
    if (!each.isInEnvFile) named.add(each.name)
  }
  for (const { where } of wanted) remarks.settle(where)
  notePwd(used, remarks)
  for (const { name, tree } of services.values()) {
    const empty = [...entriesOf(tree, 'environment')].filter(
      ([key, value]) =>
        value.kind === 'scalar' && value.value === null && project.variables(key) === undefined,
    )
    const names = empty.map(([key]) => key).join(', ')
    if (empty[0] !== undefined)
      remarks.note(
        empty[0][1].where,
        `"${name}" gets no value for ${names}`,
        'if it needs one, set it in .env',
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
    : `set it in .env; or write \${${name}:-} if it may be empty, or $$ for a dollar sign`
  const why = isReserved(name) ? 'is not taken from your environment' : 'is not set'
  remarks.refuse(where, `the variable ${name} ${why}`, remedy)
}

function notePwd(used: readonly Tree[], remarks: Remarks): void {
  for (const tree of used) {
    if (tree.kind !== 'scalar' || !/\$\{?PWD\b/.test(tree.written?.replaceAll('$$', '') ?? '')) continue
    if (tree.scope === undefined)
      remarks.note(tree.where, 'PWD is ".": the folder of the project differs on each host')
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

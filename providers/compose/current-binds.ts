import type { ComposeFinding } from './finding.ts'
import type { Tree } from './tree.ts'
import { fieldOf, itemsOf, scalarText } from './values.ts'

/** Why a bind of this path of the host is a mistake if it leads through the link of `files sync`; null if it does not. */
export function missesSwitch(path: string): { readonly message: string; readonly remedy: string } | null {
  if (!/(^|\/)current(\/|$)/.test(path)) return null
  return {
    message:
      'stays on the old release if "current" is a link that is switched, and loses its files when that release is deleted',
    remedy: 'bind the folder that holds "current", and follow the link within the container',
  }
}

/** Warns of the binds of a service that `missesSwitch` names. */
export function currentBindFindings(service: string, tree: Tree): readonly ComposeFinding[] {
  return itemsOf(fieldOf(tree, 'volumes')).flatMap((item): ComposeFinding[] => {
    const path = boundPath(item)
    const problem = missesSwitch(path)
    if (problem === null) return []
    const message = `the bind of ${JSON.stringify(path)} ${problem.message}: ${problem.remedy}`
    return [{ severity: 'warning', where: item.where, service, message }]
  })
}

/** "" for anything but a bind. */
function boundPath(item: Tree): string {
  if (item.kind !== 'map') return /^([./~][^:]*):/.exec(scalarText(item))?.[1] ?? ''
  return scalarText(fieldOf(item, 'type')) === 'bind' ? scalarText(fieldOf(item, 'source')) : ''
}

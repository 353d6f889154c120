/* What can keep a visitor away from a project, and which commands add or remove that. */

import { domainOf, type Identity, type LabelLogin, type Spec, siteOf } from './compose.ts'
import { ADMIN_PATH } from './rigs/rig.ts'

/** `middleware` is the login of `--middleware` before the domain, and `port` the port that `--unpublish` closes. */
export type Guard = LabelLogin | 'middleware' | 'port'
export const GUARDS: readonly Guard[] = ['labels', 'path', 'middleware', 'port']

/** Where a visitor asks for a page. It is the same on each host. */
export interface Entrance {
  readonly port: number
  readonly site: string
  readonly path: string
}

/** Returns the place that a guard protects. */
export function entranceOf(project: Identity, guard: Guard): Entrance {
  return {
    port: guard === 'port' ? project.port : 80,
    site: guard === 'labels' || guard === 'path' ? siteOf(project) : domainOf(project),
    path: guard === 'path' ? `${ADMIN_PATH}/` : '/',
  }
}

/** Returns the guards that are in force once a command has succeeded. @param spec the file that the command brings */
export function guardsAddedBy(words: string, spec: Spec | undefined): Guard[] {
  return [
    ...(spec?.logins ?? []),
    ...(words.includes(' --middleware ') ? ['middleware' as const] : []),
    ...(words.includes(' --unpublish') ? ['port' as const] : []),
  ]
}

/** Returns the logins in labels that a restore says it keeps (domains.md, "A route keeps its guard"). */
export function loginsKeptIn({ name }: Identity, text: string): LabelLogin[] {
  const kept = /^The project keeps the middleware .*/m.exec(text)?.[0] ?? ''
  const routers = { labels: name, path: `${name}-admin` }
  return (['labels', 'path'] as const).filter((login) => kept.includes(`"${routers[login]}-login"`))
}

/** Returns the guards that a command removes on purpose. A rollback or a restore never does, whatever its files have. */
export function guardsRemovedBy(words: string, spec: Spec | undefined): Guard[] {
  if (words.startsWith('projects release ')) return [...GUARDS]
  if (!words.startsWith('deploy ')) return []
  const isConfirmed = / --(yes|no-middleware)/.test(words)
  const isRemoved: Readonly<Record<Guard, boolean>> = {
    labels: isConfirmed,
    path: isConfirmed,
    middleware: words.includes(' --no-middleware'),
    port: words.includes(' --no-unpublish'),
  }
  return GUARDS.filter((guard) => isRemoved[guard] && !guardsAddedBy(words, spec).includes(guard))
}

/** Tells whether a guard is written in the Compose file, and not given by a flag. */
export function isInLabels(guard: Guard): guard is LabelLogin {
  return guard === 'labels' || guard === 'path'
}

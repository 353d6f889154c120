import type { Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'

/** Scenes that build on each other. Each group begins with whole hosts and no project. */
export interface Group {
  /** For the command line. It begins with `projects-`. */
  readonly name: string
  readonly what: string
  readonly scenes: readonly Scene<ProjectSite>[]
}

export const GROUPS: readonly Group[] = []

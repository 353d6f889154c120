/* A user who does what the product says. */

import { deleteConfirmed } from '../deleting.ts'
import type { Project } from '../model.ts'
import { type ProjectOperation, when } from '../operation.ts'
import type { Play } from '../play.ts'
import { backUp } from './backups.ts'
import { BY_HAND } from './by-hand.ts'
import { PROJECTS } from './projects.ts'

/** What 0.7.0 prints after a move, a conversion or a restore. */
const BY_SHELL =
  /stay on (n\d);[^\n]*?with: ((?:docker volume rm|sudo rm -r) [\w ./-]+(?:; sudo rm -r [\w ./-]+)?)/g
const BY_PRODUCT =
  /constellation (projects [a-z]+ p\d+[a-z]+(?: (?:n\d|\d+|replaced|trash|--[a-z-]+))*)(?=$|[`"',;.)]| {2})/gm
/** These must not change what a service finds. */
const HARMLESS = /^projects (data|snapshots|backups|history|start|move \S+ n\d$)/

export const ADVICE = {
  /** Runs the newest command that the product has printed about the project, and that has not been run yet. */
  advice: {
    isBasic: true,
    weight: ({ versions }) => when(versions > 0, 4),
    async run(play, project) {
      const printed = play.printed.get(project) ?? []
      for (let text = printed.pop(); text !== undefined; text = printed.pop()) {
        const [, host, command] = [...text.matchAll(BY_SHELL)].at(-1) ?? []
        if (host !== undefined && command !== undefined)
          return play.shell(play.cluster.host(host), `set +e; ${command}`)
        for (const [, words = ''] of [...text.matchAll(BY_PRODUCT)].reverse())
          if (words.includes(project.name) && (await follow(play, project, words)) !== false) return true
      }
      return false
    },
  },
  /** Asks `what-if` and `status`, whose remedies the next `advice` may run. */
  ask: {
    weight: ({ isDeployed }) => when(isDeployed, 2),
    draw: (_, dice) => [dice.pick(['what-if', 'status', 'projects'])],
    run: (play, project, what) =>
      play.command(project, what === 'projects' ? `projects ${project.name}` : what),
  },
} satisfies Record<string, ProjectOperation>

/** Returns false for a command whose effect the model does not know. */
async function follow(play: Play, project: Project, words: string): Promise<unknown> {
  if (words.endsWith('--delete trash')) project.trashed = undefined
  if (HARMLESS.test(words))
    return words.includes('--delete') ? deleteConfirmed(play, project, words) : play.change(project, words)
  if (words === `projects backup ${project.name}`) return backUp(play, project, 'files')
  if (words === `projects release ${project.name}`) return BY_HAND.release.run(play, project)
  if (words === `projects remove ${project.name}`) return PROJECTS.remove.run(play, project, 'keep')
  return false
}

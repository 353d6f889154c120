/* A user who does what the product says, and who cleans up. */

import type { Project } from '../model.ts'
import { type ProjectOperation, when } from '../operation.ts'
import { violation } from '../oracle.ts'
import type { Play } from '../play.ts'
import { backUp } from './backups.ts'
import { BY_HAND } from './by-hand.ts'
import { PROJECTS } from './projects.ts'

/** What 0.7.0 prints after a move, a conversion or a restore. */
const BY_SHELL =
  /stay on (n\d);[^\n]*?with: ((?:docker volume rm|sudo rm -r) [\w ./-]+(?:; sudo rm -r [\w ./-]+)?)/g
const BY_PRODUCT =
  /constellation (projects [a-z]+ p\d+[a-z](?: (?:n\d|\d+|replaced|--[a-z-]+))*)(?=$|[`"',;.)]| {2})/gm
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
  /** `data a list|replaced|each`: lists the places, deletes all replaced ones, or tries to delete each place that is listed. */
  data: {
    needs: 'data',
    isBasic: true,
    weight: () => 6,
    draw: (_, dice) => [dice.pick(['list', 'replaced', 'replaced', 'each'])],
    async run(play, project, what) {
      const words = `projects data ${project.name}`
      if (what === 'replaced') return play.change(project, `${words} --delete replaced --yes`)
      const { isDone, out } = await play.command(project, `${words} --json`)
      if (!isDone) return
      const { places, silent }: { places: { id: string; node: string; state: string }[]; silent: unknown[] } =
        JSON.parse(out)
      if (new Set(places.map(({ id }) => id)).size < places.length)
        play.report(violation('2', 'listed-twice', `"${words}" lists a place twice`))
      const kept = project.mustRun && silent.length === 0 ? play.model.contentsOf(project).keys() : []
      for (const { id, host } of [...kept].map((each) => play.model.store(each)))
        if (
          host !== null &&
          project.deployed?.mounts.some((each) => each.store === id && each.service !== 'job') &&
          !places.some(({ node, state }) => node === host && state === 'live')
        )
          play.report(
            violation('2', 'unlisted', `"${words}" lists no live place on ${host}, which has ${id}`),
          )
      for (const { id } of what === 'each' ? places.slice(0, 6) : [])
        await play.change(project, `${words} --delete ${id} --yes`)
    },
  },
} satisfies Record<string, ProjectOperation>

/** Returns false for a command whose effect the model does not know. */
async function follow(play: Play, project: Project, words: string): Promise<unknown> {
  if (HARMLESS.test(words)) return play.change(project, words.includes('--delete') ? `${words} --yes` : words)
  if (words === `projects backup ${project.name}`) return backUp(play, project, 'files')
  if (words === `projects release ${project.name}`) return BY_HAND.release.run(play, project)
  if (words === `projects remove ${project.name}`) return PROJECTS.remove.run(play, project, 'keep')
  return false
}

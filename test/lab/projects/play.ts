import { messageOf } from '../../../runtime/errors.ts'
import type { Lab } from '../lab.ts'
import { type Outcome, playScenes } from '../scenes.ts'
import type { Group } from './groups.ts'
import { ProjectSite, type SiteOptions } from './site.ts'

/** Plays groups of scenes on hosts that have followed the quick start, or on bare ones. They are of no use for other rows afterwards. */
export async function playProjects(
  lab: Lab,
  groups: readonly Group[],
  options: SiteOptions,
): Promise<Outcome[]> {
  const outcomes: Outcome[] = []
  if (!groups[0]?.isBare) await new ProjectSite(lab, options).start()
  for (const { name, scenes } of groups) {
    if (options.isShort && !scenes.some(({ isShort }) => isShort)) continue
    const site = new ProjectSite(lab, { ...options, tell: (line) => options.tell(`${name}: ${line}`) })
    const played = await playScenes(site, scenes, site.options)
    outcomes.push(...played.map((each) => ({ ...each, what: `${name}: ${each.what}` })))
    for (const error of site.missedTimes)
      outcomes.push({ what: `${name}: its time`, tookMs: 0, error, isSlow: true })
    if (played.some(({ error }) => error !== null)) options.tell(await site.report().catch(messageOf))
    if (name === groups.at(-1)?.name) break
    const error = await site.clear().then(() => null, messageOf)
    if (error !== null)
      return [...outcomes, { what: `the projects of ${name} are removed`, tookMs: 0, error }]
  }
  return outcomes
}

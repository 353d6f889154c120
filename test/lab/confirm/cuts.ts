import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../../real/thirty/table.ts'
import type { GiteaWrite } from '../gitea/writer.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import type { Scene } from '../scenes.ts'
import { seconds } from '../standby/application.ts'
import { CONFIRMED, Gitea } from '../standby/gitea.ts'

const KINDS: readonly GiteaWrite['kind'][] = ['push', 'attachment', 'issue']

export const CUTS: Scene<ProjectSite> = {
  what: "no power cut of Gitea's holder loses an acknowledged write",
  async play(site) {
    using gitea = new Gitea(site)
    await gitea.start(CONFIRMED)
    const times: number[] = []
    for (let round = 0; round < site.options.rounds; round++)
      times.push(await cutAfter(gitea, KINDS[round % KINDS.length]))
    site.options.tell(
      `${times.length} power cuts, none of ${gitea.writer.writes.length} writes lost; down for ${seconds(median(times))} at the median, from ${seconds(Math.min(...times))} to ${seconds(Math.max(...times))}`,
    )
  },
}

/** Cuts the power as soon as a write of this kind is acknowledged. Returns the time until the new holder acknowledges one. */
async function cutAfter(gitea: Gitea, last: GiteaWrite['kind']): Promise<number> {
  const { site, writer, watch } = gitea
  const { holder, standby } = await gitea.armed()
  let cutAtMs = 0
  await writer.during(async () => {
    // The rounds are to meet different phases of the lease.
    await sleep(Math.random() * 2000)
    for (const kind of [...KINDS.filter((each) => each !== last), last]) await writer.write(kind)
    cutAtMs = nowMs()
    await holder.cutPower()
  })
  const downMs = (writer.writes.at(-1)?.atMs ?? Number.NaN) - cutAtMs
  if (!watch.hosts.includes(standby)) throw new Error(`${standby.name} has not taken over`)
  const [lost] = await Promise.all([gitea.verify(), site.mend()])
  site.options.tell(
    `power cut of ${holder.name} after the ${last}: down for ${seconds(downMs)}, ${lost.length} writes lost`,
  )
  if (lost.length > 0) throw new Error(`the takeover has lost ${JSON.stringify(lost)}`)
  return downMs
}

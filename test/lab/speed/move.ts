/* For how long a move without a standby keeps Gitea from taking writes. */

import { median } from '../../median.ts'
import type { Host } from '../../real/hosts/host.ts'
import { deploy } from '../gitea/scenes.ts'
import { NEW_USER, Writer } from '../gitea/writer.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { seconds } from '../standby/application.ts'

const DOWN_MS_MAX = 10_000
/** A new Gitea has 57 MB, and this file brings it to 74 MB. */
const FILLER = 'dd if=/dev/urandom of=/data/filler bs=1000000 count=17'

export const MOVE: readonly Scene<ProjectSite>[] = [
  {
    what: 'Gitea with 74 MB moves from host to host, loses no write, and is down for at most 10 s',
    async play(site) {
      const { hosts } = site.lab
      const { rounds, tell } = site.options
      await makeImages(hosts[1], 'gitea', 'postgres', 'redis')
      await deploy(site, 1)
      await hosts[1].must(`docker exec gitea ${FILLER}`)
      const writer = new Writer(
        site.lab,
        'git.example.com',
        await hosts[1].must(`docker exec -u git gitea ${NEW_USER}`),
      )
      await writer.start()
      const [gapsMs, handOversMs]: number[][] = [[], []]
      for (let round = 0; round < rounds; round++) {
        const to = hosts[(round + 2) % hosts.length] as Host
        const from = hosts[(round + 1) % hosts.length] as Host
        const since = Math.floor(Date.now() / 1000)
        const { gapMs } = await writer.during(() => site.command(`projects move gitea ${to.name} --yes`))
        gapsMs.push(gapMs)
        const handOverMs = await handOverMsOf(from, to, since)
        handOversMs.push(handOverMs)
        tell(`to ${to.name}: no write for ${seconds(gapMs)}; ${seconds(handOverMs)} without containers`)
      }
      const { lost, torn } = await eventually('Gitea lists its issues', () => writer.check())
      if (lost.length + torn.length > 0)
        throw new Error(`Gitea has lost ${JSON.stringify([...lost, ...torn])}`)
      const result = `down for ${seconds(median(gapsMs))} at the median, ${seconds(median(handOversMs))} of it without containers`
      tell(`${result}; none of ${writer.writes.length} writes was lost`)
      if (median(gapsMs) > DOWN_MS_MAX) site.missedTimes.push(result)
    },
  },
]

/** Returns the time from the end of Gitea's last container on one host to the creation of the last on another. @param since in Unix seconds */
async function handOverMsOf(from: Host, to: Host, since: number): Promise<number> {
  const ofGitea = '--filter label=com.docker.compose.project=gitea'
  const ends = await from.must(
    `docker events --since ${since} --until $(date +%s) ${ofGitea} --filter event=die --format {{.TimeNano}}`,
  )
  const creations = await to.must(`docker inspect -f {{.Created}} $(docker ps -q ${ofGitea})`)
  if (ends === '') throw new Error(`Docker on ${from.name} has forgotten the stop`)
  const endMs = Math.max(...ends.split('\n').map((nanoseconds) => Number(nanoseconds) / 1e6))
  return Math.max(...creations.split('\n').map(Date.parse)) - endMs
}

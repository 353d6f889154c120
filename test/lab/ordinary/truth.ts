/* One outage of Gitea after the other, each long enough for the invariant of `../truth/watch.ts` to judge the hosts. */
import { match } from 'node:assert/strict'
import { until } from '../../until.ts'
import type { Group } from '../projects/groups.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { Gitea } from '../standby/gitea.ts'

type Act = (site: ProjectSite) => Promise<unknown>

const DATABASE = '$(docker ps -qf label=com.docker.compose.service=db)'
const onHolder =
  (command: string): Act =>
  ({ lab }) =>
    lab.hosts[1].must(command)
const onAll =
  (command: string): Act =>
  ({ lab }) =>
    lab.onAll(command)

let gitea: Gitea

/** A scene that keeps Gitea down until three answers have been judged, and reads the first line of the real command. */
function outage(
  what: string,
  cause: RegExp,
  begin: Act,
  end: Act = (site) => site.mend(),
): Scene<ProjectSite> {
  return {
    what: `status names Gitea and the cause when ${what}`,
    async play(site) {
      const {
        truth,
        hosts: [n1],
      } = site.lab
      let status = ''
      await gitea.writer.during(async () => {
        await begin(site)
        await until(() => truth.judged >= 3, { within: 90_000, why: 'the hosts are judged' })
        status = (await n1.run('constellation status')).out
        site.options.tell(status.split('\n\n')[0] ?? '')
        await end(site)
      })
      match(status, new RegExp(`^${gitea.name} is .*(${cause.source})`))
      await eventually('Gitea is shown as running', async () =>
        match(await site.command('projects'), / running /),
      )
    },
  }
}

export const TRUTH: Group = {
  name: 'truth',
  what: 'what status and projects say during outages of Gitea',
  scenes: [
    {
      what: 'Gitea runs on n2',
      async play(site) {
        using started = new Gitea(site, 'postgres')
        gitea = started
        await gitea.start('--on n2')
      },
    },
    outage(
      'its database is paused',
      /is paused|"server" is unhealthy/,
      onHolder(`docker pause ${DATABASE}`),
      onHolder(`docker unpause ${DATABASE}`),
    ),
    outage(
      'all Traefiks are stopped',
      /cannot serve visitors/,
      onAll('docker stop constellation-traefik'),
      onAll('docker start constellation-traefik'),
    ),
    outage('Docker stops and starts', /Docker/, onHolder('systemctl stop docker.socket docker')),
    outage(
      'a user stops it',
      /projects start/,
      (site) => site.command(`projects stop ${gitea.name}`),
      (site) => site.command(`projects start ${gitea.name}`),
    ),
    outage('the quorum is lost', /no quorum/, ({ lab }) =>
      Promise.all(lab.others(lab.hosts[0]).map((host) => host.pullCable())),
    ),
    outage('its host loses power', /n2 is away/, ({ lab }) => lab.hosts[1].cutPower()),
  ],
}

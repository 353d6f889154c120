/* One outage of Gitea after the other, each long enough for the invariant of `../truth/watch.ts` to judge the hosts. */
import { match } from 'node:assert/strict'
import { until } from '../../until.ts'
import { makeImages } from '../machines/images.ts'
import type { Group } from '../projects/groups.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { deploy, server } from '../split/busybox.ts'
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

function shows(site: ProjectSite, words: string, expected: RegExp): Promise<void> {
  return eventually(`${words} shows ${expected}`, async () =>
    match(await site.command(`${words} || :`), expected),
  )
}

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
      await shows(site, 'projects', / running /)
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
        // The removed site of the quick start would be an outage for ten minutes.
        await site.command('settings set providers.traefik.grace 0s')
        await gitea.start('--on n2')
        await site.command('settings unset providers.traefik.grace')
        await shows(site, 'status', /^cluster .*status: all well$/s)
      },
    },
    {
      what: 'a split project is down while the link of its network is',
      async play(site) {
        const [n1] = site.lab.hosts
        await makeImages(n1, 'busybox')
        await deploy(site, 'pair', { services: { db: server(), web: server() } }, '--on db=n1 --on web=n3')
        await shows(site, 'projects', /^pair +running/m)
        // The agent would mend a stopped or paused link at once, but it waits for one that hangs.
        const pids = await n1.must(
          'docker top $(docker ps -qf label=io.constellation.link) -o pid | tail -n +2 | xargs',
        )
        await n1.must(`kill -STOP ${pids}`)
        await shows(site, 'status', /^pair is down: db: n1: the link/)
        await n1.run(`kill -CONT ${pids}`)
        await shows(site, 'projects', /^pair +running/m)
        await site.command('projects remove pair --volumes --yes')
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

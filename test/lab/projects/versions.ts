/* The ways from one version of a site to another, each under the visitor. */
import type { Host } from '../../real/hosts/host.ts'
import { asAdmin, SITE } from '../lab.ts'
import { eventually, type Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'
import { ROUTE, unnoticed } from './visited.ts'

const NAME = 'site'
const SAMPLE = 300

/** Writes a site whose answer is the number of its release, and a service without routes beside it. */
function write(site: ProjectSite, release: number, web: object = {}, more: object = {}): Promise<void> {
  const volumes = ['./nginx.conf:/etc/nginx/nginx.conf:ro']
  const services = {
    web: { image: 'nginx', labels: ROUTE, volumes, ...web },
    cache: { image: 'nginx', environment: { RELEASE: release } },
  }
  const locations = `location / { return 200 "release ${release}\\n"; } location /word { root /run/secrets; }`
  return site.write(NAME, {
    'compose.yaml': JSON.stringify({ services, ...more }),
    'nginx.conf': `error_log stderr; events {} http { access_log off; server { listen 80; ${locations} } }`,
  })
}

const deploy = (site: ProjectSite, flags = ''): Promise<string> => site.command(`deploy ./${NAME} ${flags}`)

/** What a command prints that must fail. */
const refused = (command: Promise<string>): Promise<string> =>
  command.then(
    (out) => Promise.reject(new Error(`it has succeeded: ${out}`)),
    (error: Error) => error.message,
  )

function demand(isTrue: unknown, what: string): void {
  if (!isTrue) throw new Error(what)
}

/** The percentage of requests that a release answers. */
async function shareOf({ lab }: ProjectSite, release: number): Promise<number> {
  const [host] = lab.hosts
  const out = await host.must(`curl -sf -H 'Host: ${SITE}' 'http://${host.address}/[1-${SAMPLE}]'`)
  return (100 * out.split('\n').filter((line) => line === `release ${release}`).length) / SAMPLE
}

async function demandOnly(site: ProjectSite, release: number): Promise<void> {
  const share = await shareOf(site, release)
  demand(share === 100, `release ${release} answers ${share}% of the requests`)
}

/** The containers of the project on all hosts, running or not, with the times of their starts. */
async function runs({ lab }: ProjectSite, service = ''): Promise<string[]> {
  const filter = `label=com.docker.compose.project=${NAME}`
  const format = '{{index .Config.Labels "com.docker.compose.service"}} {{.Id}} {{.State.StartedAt}}'
  const list = `docker ps -aq --filter ${filter} | xargs -r docker inspect -f '${format}'`
  const lines = (await Promise.all(lab.hosts.map((host) => host.must(list)))).join('\n').split('\n')
  return lines.filter((line) => line !== '' && line.startsWith(service)).sort()
}

async function hostsOf(site: ProjectSite): Promise<Host[]> {
  return Object.keys(await site.running(NAME)).map((name) => site.lab.host(name))
}

export const VERSIONS: readonly Scene<ProjectSite>[] = [
  {
    what: 'a version that fails on its first or its second host is rolled back whole',
    async play(site) {
      await write(site, 1)
      await deploy(site, '--copies 2')
      // It fails on the host that has the flag. Each gets it once, so once the other is updated by then.
      const script =
        'test -e /run/broken/flag && { echo no such table; exit 3; }; exec nginx -g "daemon off;"'
      const volumes = ['./nginx.conf:/etc/nginx/nginx.conf:ro', '/run/broken:/run/broken:ro']
      await write(site, 2, { command: ['sh', '-c', script], volumes })
      const hosts = await hostsOf(site)
      const versions = `docker ps -a --filter label=constellation.project=${NAME} --format '{{.Label "constellation.project.version"}}'`
      for (const broken of hosts) {
        await site.lab.onAll('mkdir -p /run/broken; rm -f /run/broken/flag')
        await broken.must('touch /run/broken/flag')
        await unnoticed(site, async () => {
          const said = await refused(deploy(site))
          demand(
            /exit code 3/.test(said) && /no such table/.test(said),
            `the command does not say why: ${said}`,
          )
        })
        await demandOnly(site, 1)
        for (const host of hosts)
          demand((await host.must(versions)).trim() === '1\n1', `${host.name} has more than version 1`)
      }
    },
  },
  {
    what: 'a canary gets its share, and `promote` keeps its containers',
    async play(site) {
      await write(site, 3)
      await unnoticed(site, async () => {
        await deploy(site, '--canary 10')
        const share = await shareOf(site, 3)
        site.options.tell(`a canary of 10% answers ${share.toFixed(1)}% of ${SAMPLE} requests`)
        demand(share > 5 && share < 15, 'that is not its share')
        const before = await runs(site, 'web')
        await site.command(`projects promote ${NAME}`)
        await demandOnly(site, 3)
        demand(
          (await runs(site, 'web')).some((run) => before.includes(run)),
          'the canary was replaced',
        )
      })
    },
  },
  {
    what: 'with --keep-old, `rollback` goes back to the containers that ran',
    async play(site) {
      const before = await runs(site, 'web')
      await write(site, 4)
      await unnoticed(site, async () => {
        await deploy(site, '--keep-old')
        await demandOnly(site, 4)
        await site.command(`projects rollback ${NAME}`)
        await demandOnly(site, 3)
      })
      demand(String(await runs(site, 'web')) === String(before), 'the old containers were not kept')
    },
  },
  {
    what: 'an update goes on after kill -9 of the agent at each of its steps',
    async play(site) {
      // Without a published port the requests would pass through the agent that is killed.
      await write(site, 4, { ports: ['80'] })
      await deploy(site, '--copies 2')
      await write(site, 5, { ports: ['80'] })
      const killAt = (host: Host) =>
        host.must(
          `timeout 110 docker events --filter label=constellation.project=${NAME} --filter label=com.docker.compose.service=web --format '{{.Action}}' | ` +
            `while read -r action; do case $action in create | start | die) systemctl kill -s KILL constellation || :;; esac; ` +
            `[ $action != die ] || break; done`,
        )
      const host = (await hostsOf(site)).find((each) => !site.lab.address.holders().includes(each))
      await unnoticed(site, async () => {
        const killing = host && killAt(host)
        await deploy(site, '--detach')
        await killing
        await eventually(
          'the update ends',
          async () => {
            await demandOnly(site, 5)
            demand((await runs(site)).length === 4, 'there are other containers')
          },
          240_000,
        )
      })
      await site.well()
    },
  },
  {
    what: 'a changed secret replaces the service that has it, and a restart of the agents nothing',
    async play(site) {
      const [first] = site.lab.hosts
      const set = (word: string) => asAdmin(first, `printf %s ${word} | sudo constellation secrets set word`)
      const word = () => first.must(`curl -sf -H 'Host: ${SITE}' 'http://${first.address}/word?[1-4]'`)
      await set('swordfish')
      await write(site, 5, { secrets: ['word'] }, { secrets: { word: { external: true } } })
      await deploy(site)
      const caches = await runs(site, 'cache')
      await unnoticed(site, async () => void (await set('marlinspike')))
      demand((await word()) === 'marlinspike'.repeat(4), 'the containers lack the new value')
      demand(
        String(await runs(site, 'cache')) === String(caches),
        'a service without the secret was replaced',
      )

      const before = await runs(site)
      for (const host of site.lab.hosts) {
        const found = await host.run('grep -rl marlinspike /var/lib/constellation /var/lib/docker/containers')
        demand(found.out === '', `the secret is on the disk of ${host.name}: ${found.out}`)
        await host.must('systemctl restart constellation')
        await site.voters()
      }
      await site.well()
      demand(String(await runs(site)) === String(before), 'containers have changed')
      demand((await word()) === 'marlinspike'.repeat(4), 'the containers have lost the secret')
    },
  },
  {
    what: 'with a fixed port each host stops first, while the other serves, and the command says for how long',
    async play(site) {
      await write(site, 6, { ports: ['8080:80'] })
      await unnoticed(site, async () => {
        await deploy(site)
        await write(site, 7, { ports: ['8080:80'] })
        const said = await deploy(site, '--verbose')
        site.options.tell(said)
        demand(/port 8080/.test(said) && /\d s\b/.test(said), 'it does not say why, or for how long')
      })
      await demandOnly(site, 7)
    },
  },
]

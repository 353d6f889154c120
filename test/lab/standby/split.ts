import { composeOf } from '../backups/split.ts'
import type { ProjectSite } from '../projects/site.ts'
import { demand } from '../projects/vault.ts'
import type { Scene } from '../scenes.ts'

const NAME = 'two-pools'
const WITH_DATA = ['db', 'store']

export const TWO_POOLS: Scene<ProjectSite> = {
  what: 'two groups go back with `rollback --with-data`, and a holder is drained while a canary waits',
  async play(site) {
    const projects = (words: string): Promise<string> =>
      site.lab.hosts[0].must(`constellation projects ${words} 2>&1`, '', 300_000)
    const exec = (service: string, line: string): Promise<string> =>
      projects(`exec ${NAME} ${service} -- sh -c '${line}'`)
    const release = async (word: string, flags = ''): Promise<void> => {
      const file = JSON.parse(composeOf(word))
      file.services.web = {
        image: 'nginx',
        environment: { RELEASE: word },
        labels: {
          'traefik.enable': 'true',
          [`traefik.http.routers.${NAME}.rule`]: `Host(\`${NAME}.example.com\`)`,
          [`traefik.http.services.${NAME}.loadbalancer.server.port`]: '80',
        },
        depends_on: file.services.web.depends_on,
      }
      await site.write(NAME, { 'compose.yaml': JSON.stringify(file) })
      await site.command(`deploy ./${NAME} ${flags}`)
      for (const service of WITH_DATA) await exec(service, `echo ${word} > /data/note`)
    }
    const demandRelease = async (word: string): Promise<void> => {
      const line = new RegExp(`^${word}$`, 'm')
      for (const service of WITH_DATA) demand(await exec(service, 'cat /data/note'), line)
      demand(await exec('web', 'echo $RELEASE'), line)
    }
    await release('first', '--on db=n2 --on store=n1 --copies web=2 --standby-on n3')
    await release('second')
    site.options.tell(await projects(`rollback ${NAME} --with-data --yes`))
    await demandRelease('first')

    await release('third', '--canary 10')
    await site.command('drain n2')
    const { groups, rollout } = JSON.parse(await projects(`${NAME} --json`))
    demand(
      `${rollout.step} on ${groups.flatMap(({ summary }) => summary.hosts).join('')}`,
      /^waiting on (n[13])+$/,
    )
    await projects(`promote ${NAME}`)
    await demandRelease('third')
    demand(await exec('db', 'grep -c third /jobs/runs'), /^1$/m)
    await site.command('uncordon n2')
  },
}

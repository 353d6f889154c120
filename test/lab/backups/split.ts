import type { ProjectSite } from '../projects/site.ts'
import { demand } from '../projects/vault.ts'
import { eventually, type Scene } from '../scenes.ts'

const NAME = 'split-notes'
const FILE = '/data/note'

/** Two services with data, a job that counts its runs, and a front end that is healthy only if it finds both. */
export function composeOf(release: string): string {
  const idle = { image: 'nginx', init: true, command: ['sleep', '1d'], stop_signal: 'SIGTERM' }
  const services = {
    db: { ...idle, volumes: ['db:/data', 'jobs:/jobs'] },
    store: { ...idle, volumes: ['files:/data'] },
    migrate: {
      image: 'nginx',
      command: ['sh', '-c', `echo ${release} >> /jobs/runs`],
      volumes: ['jobs:/jobs'],
    },
    web: {
      ...idle,
      environment: { RELEASE: release },
      healthcheck: { test: 'ping -c1 -W1 db && ping -c1 -W1 store', interval: '1s', retries: 60 },
      depends_on: {
        migrate: { condition: 'service_completed_successfully' },
        store: { condition: 'service_started' },
      },
    },
  }
  return JSON.stringify({ services, volumes: { db: {}, files: {}, jobs: {} } })
}

export const SPLIT: Scene<ProjectSite> = {
  what: 'a split project is backed up, verified, restored in place, and restored after its removal',
  async play(site) {
    const projects = async (words: string): Promise<string> => {
      const out = await site.lab.hosts[0].must(`constellation projects ${words} 2>&1`, '', 300_000)
      site.options.tell(out)
      return out
    }
    const exec = (service: string, line: string): Promise<string> =>
      projects(`exec ${NAME} ${service} -- sh -c '${line}'`)
    const release = async (word: string): Promise<void> => {
      await site.write(NAME, { 'compose.yaml': composeOf(word) })
      await site.command(`deploy ./${NAME} --on db=n1 --on store=n2 --copies web=2`)
      for (const service of ['db', 'store']) await exec(service, `echo ${word} > ${FILE}`)
    }
    const restore = async (): Promise<void> => {
      await projects(`restore ${NAME} --yes`)
      demand(await exec('db', `echo $(cat ${FILE} /jobs/runs) $(hostname)`), /^saved saved db-1$/m)
      demand(await exec('store', `cat ${FILE}`), /^saved$/m)
      demand(await exec('web', 'echo $RELEASE'), /^saved$/m)
    }
    await release('saved')
    demand(await projects(`backup ${NAME} --to n3 --every never --yes`), /Done: backup of split-notes--store/)
    await release('later')
    await restore()
    await projects(`remove ${NAME} --volumes --yes`)
    await restore()
    demand(await projects(`backup ${NAME} --verify`), /got healthy/)
    await eventually('the verification leaves nothing', async () =>
      demand(
        (
          await site.lab.onAll(
            '{ docker ps -a; docker volume ls; docker network ls; } | grep -e -verify- || :',
          )
        ).join(''),
        /^\s*$/,
      ),
    )
  },
}

/* The projects of examples/, deployed by the commands in their own first lines. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runCommand } from '../../real/command.ts'
import type { Host } from '../../real/hosts/host.ts'
import { asAdmin } from '../lab.ts'
import { makeImages } from '../machines/images.ts'
import { eventually, type Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'

const EXAMPLES_FOLDER = join(import.meta.dirname, '../../../examples')

export const EXAMPLES: readonly Scene<ProjectSite>[] = [
  {
    what: 'one host gets the examples and their images',
    async play({ lab }) {
      const [host] = lab.hosts
      await makeImages(host, 'busybox', 'redis', 'postgres', 'nginx')
      await copyExamples(host)
    },
  },
  {
    what: 'static-site serves its shipped folder from two hosts, and then a changed page',
    async play(site) {
      await typeExample(site, 'static-site')
      await hostsOf(site, 'static-site', 2)
      await served(site, 'site', /Hello from two hosts/)
      await site.write('static-site', { 'site/index.html': 'A new page' })
      await typeExample(site, 'static-site')
      await served(site, 'site', /^A new page$/)
    },
  },
  {
    what: 'counter keeps its count when its secret changes',
    async play(site) {
      const [first] = site.lab.hosts
      const count = async () => Number(/^Visit (\d+)$/m.exec(await page(first, 'counter'))?.[1])
      await typeExample(site, 'counter')
      await served(site, 'counter', /^Visit \d+$/)
      const before = await count()
      const [host] = await hostsOf(site, 'counter', 1)
      await asAdmin(first, 'printf another | sudo constellation secrets set counter_password')
      const db =
        'docker ps -q -f label=com.docker.compose.project=counter -f label=com.docker.compose.service=db'
      await eventually('Redis takes the new password', () =>
        host.must(`docker exec -e REDISCLI_AUTH=another $(${db}) redis-cli ping | grep PONG`),
      )
      const after = await eventually('it counts again', count)
      if (!(after > before)) throw new Error(`the count was ${before}, and is ${after}`)
    },
  },
  {
    what: 'price-list shows what its job has migrated, and keeps it when a migration fails',
    async play(site) {
      await typeExample(site, 'price-list')
      await served(site, 'prices', /Coffee.*Tea/s)
      await site.write('price-list', {
        'migrations/002-cocoa.sql': "INSERT INTO prices VALUES ('Cocoa', 3);",
      })
      await typeExample(site, 'price-list')
      await served(site, 'prices', /Cocoa.*Coffee/s)
      await site.write('price-list', { 'migrations/003-wrong.sql': 'DELETE FROM prices; SELECT 1/0;' })
      const said = await typeExample(site, 'price-list').then(
        () => 'it was deployed',
        (error: Error) => error.message,
      )
      if (!/version 2 runs again/.test(said))
        throw new Error(`a failed migration is not rolled back: ${said}`)
      await served(site, 'prices', /Cocoa.*Coffee/s)
    },
  },
  {
    what: 'cached-clock answers from the caches of two hosts, and of three when scaled',
    async play(site) {
      await typeExample(site, 'cached-clock')
      await hostsOf(site, 'cached-clock', 2)
      await served(site, 'clock', /^X-Cache: HIT.*^\d\d:\d\d:\d\d in \w+$/ms, '-i')
      await site.command('projects scale cached-clock 3')
      await eventually('three copies answer', async () => {
        const names = new Set<string | undefined>()
        for (let i = 0; i < 9; i++) names.add(/ in (\w+)$/.exec(await page(site.lab.hosts[0], 'clock'))?.[1])
        if (names.size !== 3) throw new Error(`${[...names]} answer`)
      })
    },
  },
  {
    what: 'worker works on one host, and on another when that dies',
    async play(site) {
      const works = (host: Host) =>
        host.must(
          'docker logs $(docker ps -q -f label=com.docker.compose.project=worker) | grep "^working in"',
        )
      await typeExample(site, 'worker')
      const [first] = await hostsOf(site, 'worker', 1)
      await eventually('it works', () => works(first))
      await first.cutPower()
      await eventually('it works elsewhere', async () => works((await hostsOf(site, 'worker', 1))[0]))
      await site.mend()
      await hostsOf(site, 'worker', 1)
    },
  },
]

/** Copies all examples into the home of `admin`. */
export async function copyExamples(host: Host): Promise<void> {
  const copy = 'tar -c . | "$@" tar -xC /home/admin && "$@" chown -R admin /home/admin'
  const { code, err } = await runCommand('sh', ['-ec', copy, 'sh', ...host.enter()], { cwd: EXAMPLES_FOLDER })
  if (code !== 0) throw new Error(err)
}

/** The commands that the Compose file of an example names: those that deploy it, and those that back it up. @throws Error if there is none */
export function commandsOf(example: string): { deploy: string[]; backup: string[] } {
  const commands = readFileSync(join(EXAMPLES_FOLDER, example, 'compose.yaml'), 'utf8').match(
    /(?<=^# +\$ ).+/gm,
  )
  if (commands === null) throw new Error(`${example} names no command`)
  const backup = commands.filter((command) => command.includes(' projects backup '))
  return { deploy: commands.filter((command) => !backup.includes(command)), backup }
}

/** Types the commands that deploy an example, and returns what each has printed. @throws Error with the output of one that fails */
export async function typeExample(
  { lab }: ProjectSite,
  example: string,
  edit = (command: string) => command,
): Promise<string[]> {
  const printed: string[] = []
  for (const command of commandsOf(example).deploy) printed.push(await asAdmin(lab.hosts[0], edit(command)))
  return printed
}

/** The hosts that run containers of a project. @throws Error unless they are so many */
async function hostsOf(site: ProjectSite, project: string, count: number): Promise<[Host, ...Host[]]> {
  const running = await site.running(project)
  const [first, ...others] = site.lab.hosts.filter(({ name }) => name in running)
  if (first === undefined || others.length + 1 !== count)
    throw new Error(`${project} runs on ${JSON.stringify(running)}, not on ${count} hosts`)
  return [first, ...others]
}

/** What the Traefik of a host answers for NAME.example.com. @throws Error unless that is a success */
function page(host: Host, name: string, flags = ''): Promise<string> {
  return host.must(`curl -sSf -m 5 ${flags} -H 'Host: ${name}.example.com' http://${host.address}/`)
}

/** Waits until the Traefik of each host gives such a page. */
async function served({ lab }: ProjectSite, name: string, wanted: RegExp, flags = ''): Promise<void> {
  for (const host of lab.hosts) {
    await eventually(`${host.name} serves ${name}`, async () => {
      const text = await page(host, name, flags)
      if (!wanted.test(text)) throw new Error(`it answers ${JSON.stringify(text)}`)
    })
  }
}

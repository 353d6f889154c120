/* Gitea with PostgreSQL and Redis under a visitor who writes. Whatever happens, no acknowledged write may be lost. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Host } from '../../real/hosts/host.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { NEW_USER, Writer } from './writer.ts'

const COMPOSE = readFileSync(join(import.meta.dirname, 'compose.yaml'), 'utf8')

/** The first scene makes it. */
let writer: Writer

export const GITEA: readonly Scene<ProjectSite>[] = [
  {
    what: 'Gitea is deployed behind ufw on Docker 26, and takes writes as soon as `deploy` is done',
    isShort: true,
    async play(site) {
      const [, n2] = site.lab.hosts
      await makeImages(n2, 'gitea', 'postgres', 'redis')
      await deploy(site, 1)
      writer = new Writer(site.lab, 'git.example.com', await n2.must(`docker exec -u git gitea ${NEW_USER}`))
      await writer.start()
    },
  },
  {
    what: 'an update of Gitea loses no write',
    isShort: true,
    play: (site) => losesNothing(site, 'update', () => deploy(site, 2)),
  },
  {
    what: 'from another host, `exec` reaches psql, `run` an admin command of Gitea, and `restart` loses no write',
    isShort: true,
    async play(site) {
      for (const words of [
        `exec gitea db -- psql -U gitea -At <<'END'\nselect name from "user";\nEND`,
        'run gitea server -u git -- gitea admin user list </dev/null',
      ]) {
        const said = await site.command(`projects ${words}`)
        if (!/\bada\b/.test(said)) throw new Error(`"${words}" does not list the user: ${said}`)
      }
      await losesNothing(site, 'restart', () => site.command('projects restart gitea'))
    },
  },
  {
    what: 'a move to Docker 28 with the containerd store loses no write',
    isShort: true,
    play: (site) => move(site, site.lab.hosts[2]),
  },
  {
    what: 'a move to Docker 20.10 loses no write',
    play: (site) => move(site, site.lab.hosts[0]),
  },
  {
    what: 'the visitor notices a lost issue and lost files',
    async play({
      lab: {
        hosts: [n1],
      },
    }) {
      await n1.must(`docker exec $(docker ps -qf label=com.docker.compose.service=db) psql -U gitea -c 'delete from issue where index = 2'
        docker exec gitea sh -c 'rm $(find /data -path "*/attachments/*" -type f)'`)
      const { lost, torn } = await writer.check()
      if (lost.length !== 1 || lost[0] !== writer.writes[1] || torn.length === 0)
        throw new Error(`it misses ${JSON.stringify(lost)} and ${torn.length} files`)
    },
  },
]

/** Deploys Gitea on n2, which must have its images. */
export async function deploy(site: ProjectSite, release: number): Promise<void> {
  const [, n2] = site.lab.hosts
  await site.write(
    'gitea',
    { 'compose.yaml': COMPOSE, '.env': `RELEASE=${release}\nDB_PASSWORD=sesame-${n2.name}\n` },
    n2,
  )
  await site.command('deploy ./gitea --on n2', n2)
}

async function move(site: ProjectSite, target: Host): Promise<void> {
  await losesNothing(site, `move to ${target.name}`, () =>
    site.command(`projects move gitea ${target.name} --yes`),
  )
  const hosts = Object.keys(await site.running('gitea')).join()
  if (hosts !== target.name) throw new Error(`Gitea runs on "${hosts}"`)
}

async function losesNothing(site: ProjectSite, what: string, act: () => Promise<unknown>): Promise<void> {
  const { acknowledged, failures, gapMs } = await writer.during(act)
  const { lost, torn } = await eventually('Gitea lists its issues', () => writer.check())
  site.options.tell(
    `${what}: ${acknowledged} writes acknowledged, ${failures.length} failed, none for ${(gapMs / 1000).toFixed(1)} s; ${lost.length} of all ${writer.writes.length} lost`,
  )
  if (lost.length + torn.length > 0) throw new Error(`Gitea has lost ${JSON.stringify([...lost, ...torn])}`)
}

/* The projects of networks.ts lose their quorum, are rebooted and removed. Another one is split and made whole again. */
import { deepEqual, equal, match } from 'node:assert/strict'
import type { ProjectSite } from '../projects/site.ts'
import { reboot } from '../rented/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { deploy, greet, server } from './busybox.ts'
import { addressOf, containerOf, containersOf, inside } from './containers.ts'

export const LIFE: readonly Scene<ProjectSite>[] = [
  {
    what: 'names resolve without a quorum, and without any agent',
    async play(site) {
      const [n1, n2, n3] = site.lab.hosts
      const web = await containerOf([n2], 'shop/web')
      const address = await addressOf(await containerOf([n1], 'shop/db'))
      const resolved = async () => /\((.+?)\)/.exec(await inside(web, 'ping -c 1 -W 1 store || :'))?.[1]
      // Frozen agents cannot hand over their votes.
      const freeze = 'systemctl kill -s STOP constellation'
      await Promise.all([n1, n3].map((host) => host.must(freeze)))
      await eventually('the quorum is lost', () => n2.must('constellation status | grep -i quorum'))
      equal(await resolved(), address)
      await n2.must(freeze)
      equal(await resolved(), address)
      await site.mend()
      await connected(site)
    },
  },
  {
    what: "after a reboot of a web host and of the database's host, all reach each other, and the job has not run again",
    async play(site) {
      const [n1, n2] = site.lab.hosts
      for (const host of [n2, n1]) {
        await reboot(host)
        await site.voters()
        await connected(site)
      }
      equal(await inside(await containerOf([n1], 'shop/db'), 'grep job /data/log'), 'job 1\njob 2')
    },
  },
  {
    what: 'a running project keeps its data when it is split, and when it is made whole again',
    async play(site) {
      const { hosts } = site.lab
      const notes = {
        services: { db: server({ volumes: ['data:/data'] }), web: server() },
        volumes: { data: {} },
      }
      const expect = async (webHosts: readonly string[]) => {
        const db = await containerOf(hosts, 'jotter/db')
        const webs = await containersOf(hosts, 'jotter/web')
        deepEqual(
          webs.map(({ host }) => host.name),
          webHosts,
        )
        equal(await inside(db, 'cat /data/note'), 'kept')
        for (const web of webs) equal(await greet(web, 'db'), await inside(db, 'hostname'))
      }
      await deploy(site, 'jotter', notes, '--on n2')
      await inside(await containerOf(hosts, 'jotter/db'), 'echo kept >/data/note')
      await deploy(site, 'jotter', notes, '--on web=n1,n3')
      await expect(['n1', 'n3'])
      await deploy(site, 'jotter', notes, '--ungroup')
      await expect(['n2'])
    },
  },
  {
    what: 'a split project is down while the link of its network is',
    async play(site) {
      const [n1] = site.lab.hosts
      const shows = (words: string, expected: RegExp) =>
        eventually(`${words} shows ${expected}`, async () =>
          match(await site.command(`${words} || :`), expected),
        )
      await deploy(site, 'pair', { services: { db: server(), web: server() } }, '--on db=n1 --on web=n3')
      await shows('projects', /^pair +running/m)
      // The agent would mend a stopped or paused link at once, but it waits for one that hangs.
      const pids = await n1.must(
        'for link in $(docker ps -qf label=io.constellation.link); do docker top $link -o pid | tail -n +2; done | xargs',
      )
      await n1.must(`kill -STOP ${pids}`)
      await shows('status', /^pair is down: db: n1: the link/m)
      await n1.run(`kill -CONT ${pids}`)
      await shows('projects', /^pair +running/m)
      await site.command('projects remove pair --volumes --yes')
    },
  },
  {
    what: 'remove leaves no container, network or volume',
    async play(site) {
      for (const name of ['shop', 'left', 'right', 'jotter'])
        await site.command(`projects remove ${name} --volumes --yes`)
      const list = `{ docker ps -a --format '{{.Names}}'; docker network ls --format '{{.Name}}'; docker volume ls -q; } |
        grep -E 'shop|left|right|jotter|commons|link' || :`
      await eventually('nothing is left', async () => deepEqual(await site.lab.onAll(list), ['', '', '']))
      await site.well()
    },
  },
]

/** Waits until the database and both web copies reach each other. */
async function connected({ lab }: ProjectSite): Promise<void> {
  const [n1, ...others] = lab.hosts
  await eventually('the services reach each other', async () => {
    for (const host of others) equal(await greet(await containerOf([host], 'shop/web'), 'db'), 'db-1')
    for (const name of ['web-1', 'web-2']) equal(await greet(await containerOf([n1], 'shop/db'), name), name)
  })
}

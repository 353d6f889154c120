/* Who reaches whom on networks that span hosts, and in which order services start. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { startCommand } from '../../real/command.ts'
import { until } from '../../until.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import type { Scene } from '../scenes.ts'
import { deploy, greet, record, server, shop } from './busybox.ts'
import { addressOf, containerOf, containersOf, inside, networkOf } from './containers.ts'

export const NETWORKS: readonly Scene<ProjectSite>[] = [
  {
    what: 'a database, one run of a job and two web copies on other hosts start in order, and reach each other by name',
    isShort: true,
    async play(site) {
      const [n1] = site.lab.hosts
      await makeImages(n1, 'busybox')
      await deploy(site, 'shop', shop(1), '--on db=n1 --on web=n2,n3')
      const db = await containerOf([n1], 'shop/db')
      equal(await inside(db, 'cat /data/log'), 'job 1\nweb 1\nweb 1')
      for (const name of ['web-1', 'web-2']) equal(await greet(db, name), name)
    },
  },
  {
    what: 'aliases, ping, and small and fragmented UDP datagrams cross hosts',
    async play({ lab }) {
      for (const host of lab.others(lab.hosts[0])) {
        const web = await containerOf([host], 'shop/web')
        for (const name of ['db', 'store', 'db-1', 'shop-db-1']) equal(await greet(web, name), 'db-1', name)
        await inside(web, 'ping -c 1 -W 3 db')
        // BusyBox has no UDP server. The kernel reports a closed port only for a whole datagram with the right checksum.
        for (const bytes of [100, 4000])
          match(await inside(web, `traceroute -n -m 1 -q 1 db ${bytes}`), /\d ms$/)
      }
    },
  },
  {
    what: 'the job runs once more for the next version, before the web copies',
    async play(site) {
      await deploy(site, 'shop', shop(2, { edge: server({ networks: ['front'] }) }), '--on edge=n1')
      const log = await inside(await containerOf(site.lab.hosts, 'shop/db'), 'cat /data/log')
      deepEqual(log.split('\n').slice(3), ['job 2', 'web 2', 'web 2'])
    },
  },
  {
    what: 'only members reach a network, and an internal network reaches nothing else',
    async play({ lab }) {
      const db = await containerOf(lab.hosts, 'shop/db')
      const edge = await containerOf(lab.hosts, 'shop/edge')
      const address = await addressOf(db)
      for (const web of await containersOf(lab.hosts, 'shop/web')) equal(await greet(web, address), 'db-1')
      match(await greet(edge, 'web'), /^web-[12]$/)
      deepEqual(await Promise.all([greet(edge, 'db'), greet(edge, address)]), ['', ''])
      const stranger = `timeout 3 nc ${address} 7000 & timeout 3 nc ${await addressOf(edge)} 7000 & wait`
      deepEqual(await lab.onAll(`docker run --rm nginx sh -c '${stranger}'`), ['', '', ''])
      const toTraefik = `nc -w 3 ${lab.hosts[2].address} 80 -e true`
      await inside(edge, toTraefik)
      await rejects(inside(db, toTraefik), /nc: /)
    },
  },
  {
    what: 'nothing that containers send is readable on the wire',
    async play({ lab }) {
      const [n1, , n3] = lab.hosts
      const capture = startCommand('nsenter', [networkOf(n1), 'tcpdump', '-lnA', '-i', 'eth0'], {
        timeoutMs: 60_000,
      })
      try {
        await until(() => capture.err().includes('listening on'), { why: capture.err })
        await inside(await containerOf([n3], 'shop/web'), record('between-containers'))
        await n3.must(`curl -s http://${n1.address}/between-hosts`)
        await until(() => capture.out().includes('between-hosts'), { why: 'plain HTTP is captured' })
        ok(!capture.out().includes('between-containers'), 'the text is on the wire')
      } finally {
        capture.signal('SIGTERM')
      }
    },
  },
  {
    what: 'two projects on different hosts meet on an external network, which the cluster creates',
    async play(site) {
      const { hosts } = site.lab
      const networks = { commons: { external: true } }
      const member = server({ networks: ['commons'] })
      await deploy(site, 'left', { services: { anna: member }, networks }, '--on anna=n1')
      await deploy(site, 'right', { services: { bert: member }, networks }, '--on bert=n2')
      const anna = await containerOf(hosts, 'left/anna')
      equal(await greet(anna, 'bert'), 'bert-1')
      equal(await greet(await containerOf(hosts, 'right/bert'), 'anna'), 'anna-1')
      equal(await greet(await containerOf([hosts[1]], 'shop/web'), await addressOf(anna)), '')
      await site.well()
    },
  },
]

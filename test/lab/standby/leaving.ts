/* Gitea comes from plain Compose, lives through a takeover and a restore, and goes back to plain Compose on a host without the package. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { ROOT } from '../../../scripts/package/files.ts'
import type { Host } from '../../real/hosts/host.ts'
import { NEW_USER, Writer } from '../gitea/writer.ts'
import { asAdmin } from '../lab.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { demand } from '../projects/vault.ts'
import { eventually, type Scene } from '../scenes.ts'
import { composeFile } from './compose.ts'
import { Gitea, ON_THE_PAIR } from './gitea.ts'

const PAGE = 'docs/reference/projects/leaving.md'
const PURGE = 'dpkg --purge constellation 2>&1'
/** A host of the lab is a container, in whose /dev the kernel creates no nodes. */
const CREATE_LOOP_NODES = `[ -e /dev/loop-control ] || mknod /dev/loop-control c 10 237; losetup --find >/dev/null || :
  for name in $(ls /sys/block | grep ^loop); do [ -e /dev/$name ] || mknod /dev/$name b $(tr : ' ' </sys/block/$name/dev); done`
const START_MS = 240_000

/** Set by the first scene. */
let gitea: Gitea
/** The output of `NEW_USER`. */
let account = ''
/** Where the release has put the project. */
let folder = ''

export const LEAVING: readonly Scene<ProjectSite>[] = [
  {
    what: 'Gitea runs under plain Compose, and is deployed with a standby',
    async play(site) {
      const [, n2] = site.lab.hosts
      gitea = new Gitea(site, 'postgres')
      const { name } = gitea
      await makeImages(n2, 'gitea', 'postgres', 'redis')
      await site.write(name, { 'compose.yaml': composeFile(name, 'postgres', 0) }, n2)
      await asAdmin(n2, `cd ${name}; docker compose up -d --wait`, START_MS)
      account = await n2.must(`docker exec -u git ${name} ${NEW_USER}`)
      gitea.writer = new Writer(site.lab, `${name}.example.com`, account)
      await eventually('Traefik routes to Gitea', () => gitea.writer.start())
      await gitea.exec('cache', 'echo kept >/data/note')
      await gitea.losesNothing('deploy --standby', async () => {
        await asAdmin(
          n2,
          `sudo constellation deploy ./${name} ${ON_THE_PAIR} --healthy-within 5m`,
          2 * START_MS,
        )
        await gitea.armed()
      })
    },
  },
  {
    what: 'the standby takes over after a power cut, and a restore undoes the last issue',
    async play(site) {
      const { writer, name } = gitea
      const { holder } = await gitea.armed()
      await writer.during(() => sleep(3000).then(() => holder.cutPower()))
      site.options.tell(`the takeover has lost ${(await gitea.verify()).length} writes`)
      await site.mend()
      await gitea.armed()
      const time = await snapshotTime(site)
      await writer.write('issue')
      const undone = writer.writes.slice(-1)
      await asAdmin(holder, `sudo constellation projects restore ${name} --at ${time} --yes`, START_MS)
      const lost = await gitea.verify()
      if (!isDeepStrictEqual(lost, undone)) throw new Error(`the restore has undone ${JSON.stringify(lost)}`)
    },
  },
  {
    what: '`release` hands Gitea over on a host that never had its folder, with the writes up to its stop',
    async play(site) {
      const [n1, , n3] = site.lab.hosts
      const { writer, name } = gitea
      let isReleased = false
      const releasing = asAdmin(
        n1,
        `sudo constellation projects release ${name} --yes --json`,
        START_MS,
      ).finally(() => {
        isReleased = true
      })
      const writing = async (): Promise<void> => {
        for (; !isReleased; await sleep(400)) await writer.write('issue').catch(() => {})
      }
      const result = JSON.parse((await Promise.all([releasing, writing()]))[0])
      demand(`${result.result} on ${result.node}`, /^done on n3$/)
      folder = result.folder
      demand(JSON.stringify(await site.running(name)), /^\{\}$/)
      demand(await n3.must('ls /var/lib/constellation-projects/.pools'), /^$/)
    },
  },
  {
    what: 'after a purge and a reboot, `docker compose up -d` starts Gitea with all its issues',
    async play(site) {
      const [, , n3] = site.lab.hosts
      demand(await n3.must(PURGE), /^(?![\s\S]*Warning: data)/)
      await reboot(n3)
      demand(await n3.must('find /etc/systemd -name "constellation*"'), /^$/)
      demand(
        await n3.must('docker ps -a --format {{.Names}} | grep ^constellation-'),
        /^constellation-traefik$/,
      )
      await n3.must(`cd ${folder}; docker compose up -d --wait`, '', START_MS)
      const direct = new Writer(site.lab, `${gitea.name}.example.com`, account, `${n3.address}:3000`)
      direct.writes = gitea.writer.writes
      const { lost, torn } = await eventually('Gitea lists its issues', () => direct.check())
      site.options.tell(`${lost.length} of ${direct.writes.length} writes are lost under plain Compose`)
      if (lost.length + torn.length > 0)
        throw new Error(`Gitea has lost ${JSON.stringify([...lost, ...torn])}`)
      await n3.must(`cd ${folder}; docker compose exec -T cache grep kept /data/note`)
    },
  },
  {
    what: 'on the former host, the names of the Compose file lead to no stale data',
    async play({ lab, options }) {
      const [, n2] = lab.hosts
      const { name } = gitea
      const look = async (source: string): Promise<string> => {
        const { code, out } = await n2.run(
          `docker run --rm --entrypoint sh -v ${source}:/x gitea/gitea:1.25 -c 'ls -A /x'`,
        )
        options.tell(
          `${source} on n2: ${code === 0 ? `has ${out.trim() || 'nothing'}` : 'cannot be mounted'}`,
        )
        return out.trim()
      }
      demand((await look(`${name}_database`)) + (await look(`/home/admin/${name}/gitea`)), /^$/)
    },
  },
  {
    what: 'a purge names the pool with unsent writes, and the commands of the manual open it after a reboot',
    async play({ lab }) {
      const [, n2] = lab.hosts
      gitea.watch.stop()
      demand(await n2.must(PURGE), new RegExp(`/\\.pools/${gitea.name}\\.main\\.[^]*${PAGE}`))
      await reboot(n2)
      await n2.must(CREATE_LOOP_NODES)
      const [, lines = ''] = /```sh\n(cd \/var[^`]*)cat /.exec(readFileSync(join(ROOT, PAGE), 'utf8')) ?? []
      demand(
        await n2.must(`${lines.replace('shop', gitea.name)}cat btrfs/snapshots/*-unsent/items.json`),
        /volume:database/,
      )
    },
  },
]

/** A deploy of another version creates a snapshot that is kept. Returns a time just after that. */
async function snapshotTime(site: ProjectSite): Promise<string> {
  const [, n2] = site.lab.hosts
  await site.write(gitea.name, { 'compose.yaml': composeFile(gitea.name, 'postgres', 1) }, n2)
  await asAdmin(n2, `sudo constellation deploy ./${gitea.name}`, START_MS)
  const time = new Date().toISOString()
  await sleep(1000)
  return time
}

async function reboot(host: Host): Promise<void> {
  await host.powerOff()
  await host.boot()
}

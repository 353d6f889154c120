/* Newer data on another host, in a backup or under a vacated name, on three hosts with the package. */

import { chmodSync, copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { Cluster, IMAGE_FILES } from '../data-model/cluster.ts'
import { PROJECTS_DIR } from '../lab/lab.ts'
import { dockerHostsUnavailable } from '../lab/machines/docker-hosts.ts'
import { disksUnavailable } from '../real/hosts/disk.ts'
import type { Host } from '../real/hosts/host.ts'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import { ARCHITECTURE, built } from './built.ts'

const COMPOSE = `services:
  db:
    image: box:1
    command: [sleep, "100000"]
    stop_signal: SIGKILL
    volumes: ["db:/data"]
volumes:
  db: {}
`
const WITHIN = { within: 120_000 }

async function printed(host: Host, command: string): Promise<{ code: number | null; text: string }> {
  const { code, out, err } = await host.run(command)
  return { code, text: out + err }
}

function containerOf(name: string): string {
  return `$(docker ps -q --filter label=com.docker.compose.project=${name} --filter label=com.docker.compose.service=db)`
}

function write(host: Host, name: string, day: string): Promise<string> {
  return host.must(`docker exec ${containerOf(name)} sh -c 'echo ${day} >>/data/days; sync'`)
}

function daysOn(host: Host, name: string): Promise<string> {
  return until(() => host.must(`docker exec ${containerOf(name)} cat /data/days | xargs | grep .`), WITHIN)
}

/** Waits until a snapshot on a host ends with a day. */
function snapshotHas(host: Host, name: string, day: string, kind = '*'): Promise<string> {
  const files = `${PROJECTS_DIR}/.pools/${name}.*/btrfs/snapshots/*-${kind}/volumes/db/days`
  return until(() => host.must(`tail -qn1 ${files} | grep -x ${day}`), WITHIN)
}

/** Waits for a finding, and returns the commands of its remedy. */
function commandsOf(host: Host, name: string, code: string, seen = /./): Promise<string[]> {
  const find = async (): Promise<string[] | undefined> => {
    const { findings } = JSON.parse((await host.run('constellation status --json')).out)
    const found = findings.find((each) => each.code === code && each.project === name && seen.test(each.seen))
    return found?.remedy.match(/(?<=`sudo )[^`]+/g)
  }
  return until(find, {
    ...WITHIN,
    why: () => [printed(host, `constellation status; constellation projects ${name}`)],
  })
}

t.setTimeout(900_000)
t.test(
  'newer data',
  { skip: dockerHostsUnavailable() ?? disksUnavailable() ?? false, timeout: 900_000 },
  async (t) => {
    const shared = mkdtempSync(join(tmpdir(), 'cst-generations-'))
    chmodSync(shared, 0o755)
    copyFileSync(built(`_${ARCHITECTURE}.deb`), join(shared, 'constellation.deb'))
    const cluster = await Cluster.boot(shared, 3)
    t.teardown(() => cluster.close().finally(() => rmSync(shared, { recursive: true })))
    await cluster.install({ needsTraefik: false })
    const [n1, n2, n3] = cluster.hosts as [Host, Host, Host]
    await n1.must(`docker import ${IMAGE_FILES} box:1`)
    const deploy = async (name: string, flags: string): Promise<void> => {
      await n1.must(`mkdir /srv/${name}; cat >/srv/${name}/compose.yaml`, COMPOSE)
      await n1.must(`constellation deploy /srv/${name} --yes --on n1 ${flags}`)
      await write(n1, name, 'monday')
    }
    await Promise.all([
      deploy('seen', '--standby-on n2 --takeover manual'),
      deploy('unseen', '--standby-on n3 --takeover manual'),
      deploy('carried', ''),
    ])
    const options = { timeout: 300_000 }

    await t.test('data that were carried back to a former host count', options, async (t) => {
      await n1.must('constellation projects move carried n2')
      await until(() => n1.must('docker volume inspect carried_db | grep has-its-data-on'), WITHIN)
      await n1.must(
        `docker volume rm carried_db; docker run --rm -v carried_db:/data box:1 sh -c 'echo by-hand >/data/days'`,
      )
      t.match(await printed(n1, 'constellation deploy /srv/carried --dry-run'), {
        code: 0,
        text: /has\s+data\s+in\s.*carried_db/s,
      })
      await n1.must('constellation projects remove carried --yes')
      t.match(await printed(n1, 'constellation deploy /srv/carried --yes'), {
        code: 1,
        text: /--on\s+n1.*--on\s+n2/s,
      })
      await n1.must('constellation deploy /srv/carried --yes --on n1')
      t.equal(await daysOn(n1, 'carried'), 'by-hand')
      t.equal(
        await n2.must('cat /var/lib/docker/volumes/carried_db/_data/days'),
        'monday',
        safety('n2 keeps its data'),
      )
    })

    await t.test('a holder that is set back stops, and the user chooses', options, async (t) => {
      await Promise.all([snapshotHas(n2, 'seen', 'monday'), snapshotHas(n3, 'unseen', 'monday')])
      const inPools = (script: string) =>
        n1.must(`for pool in ${PROJECTS_DIR}/.pools/*seen.*; do cd $pool; ${script}; done; sync`)
      await inPools('sync -f btrfs; cp --sparse=always image monday')
      await Promise.all([write(n1, 'seen', 'friday'), write(n1, 'unseen', 'friday')])
      await Promise.all([snapshotHas(n2, 'seen', 'friday'), snapshotHas(n3, 'unseen', 'friday')])
      await n3.must('systemctl stop constellation')
      await inPools('mv monday image')
      await n1.cutPower()
      await n1.boot()

      const [takeover] = await commandsOf(n1, 'seen', 'project-data-diverged')
      t.equal(
        await n1.must(`echo ${containerOf('seen')}`),
        '',
        safety('the holder does not run on the old data'),
      )
      t.notMatch(await n1.must('constellation projects seen || true'), /current copy/)
      t.match(await printed(n1, 'constellation deploy /srv/seen --yes'), {
        code: 1,
        text: /n2 has newer data/,
      })
      t.match(await printed(n1, 'constellation what-if n2'), { text: /projects\s+takeover\s+seen/ })
      t.equal(await daysOn(n1, 'unseen'), 'monday', 'a standby that is away holds up no start')
      await write(n1, 'unseen', 'saturday')
      await n1.must(`${takeover} --yes`)
      t.equal(await daysOn(n2, 'seen'), 'monday friday', safety('the takeover has the newer data'))

      await snapshotHas(n1, 'unseen', 'saturday')
      await n3.must('systemctl start constellation')
      await commandsOf(n1, 'unseen', 'project-data-diverged')
      await until(async () => (await n1.must(`echo ${containerOf('unseen')}`)) === '', WITHIN)
      const [, restore] = await until(async () => {
        const commands = await commandsOf(n1, 'unseen', 'project-data-diverged')
        return !commands[1]?.endsWith('ID') && commands
      }, WITHIN)
      t.match(await printed(n1, `${restore} --yes`), { code: 0, text: /n3 has writes that n1 lacks/ })
      t.equal(await daysOn(n1, 'unseen'), 'monday saturday')
      await snapshotHas(n3, 'unseen', 'saturday')
      t.ok(await snapshotHas(n3, 'unseen', 'friday', 'unsent'), safety('the standby keeps the other data'))
    })

    await t.test('a backup that is newer than the copy is named', options, async (t) => {
      await until(() => n1.must('constellation projects seen | grep "current copy"'), WITHIN)
      await n1.must('systemctl stop constellation')
      await write(n2, 'seen', 'sunday')
      await until(() => n2.must('constellation projects seen | grep "the standby n1"'), WITHIN)
      await n3.must('mkdir /srv/backups')
      await n2.must('constellation projects backup seen --to n3:/srv/backups --verify-every never --yes')
      await n2.cutPower()
      await n1.must('systemctl start constellation')
      const [restore] = await commandsOf(n1, 'seen', 'project-takeover-waits', /a backup has later writes/)
      t.match(await printed(n1, 'constellation projects takeover seen'), {
        text: /has writes that the copy on n1 lacks/,
      })
      t.match(await printed(n1, `${restore} --yes`), { code: 0, text: /has all writes of the copy on n1/ })
      t.equal(await daysOn(n1, 'seen'), 'monday friday sunday')
    })
  },
)

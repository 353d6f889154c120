/* Hosts of the last release without `constellation upgrade` get this one by hand. That command then takes them further, under a writer. */

import { deepEqual, equal, match } from 'node:assert/strict'
import { VERSION } from '../../../agent/version.ts'
import {
  addRepository,
  cutPowerInDpkg,
  LATER,
  provideLaterRelease,
  REFUSED,
  RELEASE,
  TRUST_KEY,
} from '../../packages/later-release.ts'
import type { Finished } from '../../real/command.ts'
import type { Host } from '../../real/hosts/host.ts'
import { LONG_MS } from '../backups/backups.ts'
import { api } from '../contenders/constellation.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { Gitea } from '../standby/gitea.ts'
import { NEXT_PACKAGE } from './packages.ts'
import { upgrade as upgradeByHand } from './scenes.ts'

const PUT_BACK = `apt-get install -y --allow-downgrades /mnt/${NEXT_PACKAGE}`

/** Set by the first scene. Its holder is n2, and its standby n3. */
let gitea: Gitea

export const BY_COMMAND: readonly Scene<ProjectSite>[] = [
  {
    what: 'the hosts get this release by hand, and the plan names those that do not have it yet',
    async play(site) {
      const [n1, n2, n3] = site.lab.hosts
      gitea = new Gitea(site, 'postgres')
      await Promise.all([gitea.start(), provideLaterRelease(site.lab.hosts)])
      await site.lab.onAll(TRUST_KEY)
      await upgradeByHand(site, n1)
      const { out } = await upgrade(site, `--dry-run ${RELEASE}/later.deb`)
      match(out, /n2, n3: its release 0\.8\.0 has no `upgrade`/)
      for (const host of [n3, n2]) await upgradeByHand(site, host)
      await gitea.armed()
    },
  },
  {
    what: 'every host refuses a wrong key, a changed file and a downgrade',
    async play(site) {
      for (const [file, why] of Object.entries(REFUSED)) {
        const { code, err } = await upgrade(site, `--yes ${RELEASE}/bad/${file}`)
        equal(code, 1)
        match(err, new RegExp(`n1, n2, n3: .*${why.source}`))
      }
      deepEqual(await packages(site.lab.hosts), [VERSION, VERSION, VERSION])
    },
  },
  {
    what: 'a package whose agent does not start stops at the first host',
    async play(site) {
      const [n1, n2, n3] = site.lab.hosts
      await undisturbed(site, 'a broken package', async () => {
        const { code, out } = await upgrade(site, `--yes ${RELEASE}/bad/broken.deb`, n2)
        equal(code, 1)
        const first = site.lab.host(
          /(n\d) has been away.*\n.*are unchanged.\nMend that/.exec(out)?.[1] ?? out,
        )
        deepEqual(await packages([n1, n2, n3].filter((each) => each !== first)), [VERSION, VERSION])
        match((await upgrade(site, '', first)).err, /--allow-downgrades.*does not start/s)
        await first.must(`${PUT_BACK}; systemctl restart constellation`, '', LONG_MS)
        await site.voters()
        await site.command('upgrade --abort')
      })
    },
  },
  {
    what: 'a package file goes through the cluster with no lost write and no takeover',
    async play(site) {
      const traefiks = () =>
        Promise.all(
          site.lab.hosts.map((host) => host.must("docker inspect -f '{{.Id}}' constellation-traefik")),
        )
      const before = await traefiks()
      // The later build has the same Traefik, so only a changed configuration has it replaced.
      await site.lab.onAll(
        `echo 'log: { level: WARN, noColor: true }' >>/etc/constellation/traefik/custom.yml`,
      )
      await undisturbed(site, `the upgrade to ${LATER}`, async () => {
        const { out, err } = await upgrade(site, `--yes ${RELEASE}/later.deb`)
        match(err, /gives its floating address up/)
        match(out, new RegExp(`^n1, n2 and n3 run ${LATER}`))
      })
      await requireAllLater(site)
      deepEqual(
        (await traefiks()).filter((id) => before.includes(id)),
        [],
        'each Traefik is replaced',
      )
    },
  },
  {
    what: 'an upgrade from the repository stops at a power cut in dpkg, and is resumed',
    async play(site) {
      const [n1, n2, n3] = site.lab.hosts
      for (const host of [n1, n3]) {
        await host.must(`${PUT_BACK}; systemctl start constellation`, '', LONG_MS)
        await site.voters()
      }
      await addRepository(site.lab.hosts)
      await n1.must('systemctl start constellation-upgrade-look')
      match((await n1.run('constellation status')).out, new RegExp(`upgrade +${LATER} is available`))
      await undisturbed(site, 'a power cut', async () => {
        const leader = (await api<{ leader: string }>(n2, 'status')).leader
        const [first, second] = leader === 'n1' ? [n3, n1] : [n1, n3]
        const [{ code, out }] = await Promise.all([upgrade(site, '--yes', n2), cutPowerInDpkg(first)])
        equal(code, 1)
        match(out, new RegExp(`${first.name} has been away.*\n.*${second.name} is unchanged.\nMend that`))
        deepEqual(await packages([second]), [VERSION])
        await first.boot()
        await site.voters()
        await eventually(
          'root has finished',
          async () => deepEqual(await packages([first]), [LATER]),
          120_000,
        )
        equal((await upgrade(site, '--yes', n2)).code, 0)
      })
      await requireAllLater(site)
    },
  },
]

async function upgrade(site: ProjectSite, words: string, host: Host = site.lab.hosts[0]): Promise<Finished> {
  const begunAtMs = nowMs()
  const finished = await host.run(`constellation upgrade ${words}`, '', LONG_MS)
  site.options.tell(
    `${host.name}$ constellation upgrade ${words}\n${finished.err}${finished.out}(${Math.round((nowMs() - begunAtMs) / 1000)} s)`,
  )
  return finished
}

/** Requires that no write is lost during some work, and that Gitea's container runs on. */
async function undisturbed(site: ProjectSite, what: string, work: () => Promise<void>): Promise<void> {
  const { holder } = await gitea.armed()
  const started = () => holder.must(`docker inspect -f '{{.Id}} {{.State.StartedAt}}' ${gitea.name}`)
  const before = await started()
  await gitea.losesNothing(what, work)
  await site.voters()
  equal((await gitea.armed()).holder, holder, 'there was no takeover')
  equal(await started(), before)
}

/** The version of the package on each host; empty unless it is installed whole. */
function packages(hosts: readonly Host[]): Promise<string[]> {
  const version = async (host: Host): Promise<string> =>
    /^ii +constellation +(\S+)/m.exec(await host.must('dpkg -l constellation'))?.[1] ?? ''
  return Promise.all(hosts.map(version))
}

async function requireAllLater({ lab }: ProjectSite): Promise<void> {
  for (const host of lab.hosts) equal((await api<{ version: string }>(host, 'status')).version, LATER)
}

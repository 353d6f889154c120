import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import { api } from '../contenders/constellation.ts'
import { PROJECTS_DIR } from '../lab.ts'
import type { ProjectSite } from '../projects/site.ts'
import { demand } from '../projects/vault.ts'
import { eventually, type Scene } from '../scenes.ts'
import { LONG_MS } from './backups.ts'
import { demandFailure } from './ledger.ts'

const COMPOSE = `services:
  web: { image: nginx, expose: [80], volumes: [pages:/pages] }
volumes: { pages: }
`
const SETTINGS = `x-constellation:
  deploy:
    domains: [notes.example.com]
    standby: true
    timezone: Europe/Berlin
    backup: { to: n2, at: "03:00", verify_every: never }
`
const DEPLOY = 'constellation deploy /home/admin/notes'
/** Answers each question when it appears, and keeps the terminal open until the command has ended by itself. */
const ON_A_TERMINAL = `read -r password; : >/tmp/screen
  shown() { until grep -q -e "$1" -e '^Script done' /tmp/screen; do sleep 0.2; done; }
  { shown 'their password'; echo "$password"; shown Y/n; echo y; shown '^Script done'; } | script -efc '${DEPLOY}' /tmp/screen`

export const FROM_FILE: Scene<ProjectSite> = {
  what: 'on a new cluster, the deploy of an exported folder gives the same settings and the old data',
  async play(site) {
    const { lab, options } = site
    const [n1, n2] = lab.hosts
    await site.write('notes', { 'compose.yaml': COMPOSE, 'compose.override.yaml': SETTINGS })
    const first = await n1.must(DEPLOY, '', LONG_MS)
    options.tell(first)
    const password = /^Password: (\S+)/m.exec(first)?.[1]
    await isProtected(site)
    await site.command(`projects exec notes web -- sh -c 'echo saved >/pages/note'`)
    await site.command('projects backup notes --keep 14d')
    await site.command('projects backup notes')
    const exported = await site.command('projects export notes')
    const repository = await n2.must(`tar -C ${PROJECTS_DIR} -c .backups | base64`)

    await lab.wipe()
    await lab.contender.install(lab)
    await site.start()
    await n2.must(`mkdir -p ${PROJECTS_DIR}; base64 -d | tar -C ${PROJECTS_DIR} -x`, repository)
    await site.write('notes', { 'compose.yaml': COMPOSE, 'compose.override.yaml': exported })
    demandFailure(await n1.run(`${DEPLOY} --yes 2>&1`, '', LONG_MS), /projects restore notes --from n2/)
    options.tell(await n1.must(ON_A_TERMINAL, `${password}\n`, LONG_MS))

    await isProtected(site)
    demand(await site.command('projects exec notes web -- cat /pages/note'), /^saved/)
    await eventually('the domain answers', () =>
      n1.must(`curl -fsS -H 'Host: notes.example.com' http://${n1.address}/`),
    )
    const again = await site.command('projects export notes')
    if (again !== exported) throw new Error(`the settings were\n${exported}\nand are\n${again}`)
  },
}

/** Waits until the standby is armed, and this cluster has made a backup without being asked. */
async function isProtected({ lab }: ProjectSite): Promise<void> {
  const look = async (): Promise<void> => {
    const { standby, backups } = await api<ProjectDetail>(lab.hosts[0], 'projects/notes')
    if (standby?.state !== 'armed' || standby.holder === 'n2' || !backups?.tasks[0]?.lastOk)
      throw new Error(JSON.stringify({ standby, backups }))
  }
  await eventually('the project has a standby and a backup', look, 240_000)
}

/* The empty host n1 replaces n2. The scenes type only what the commands print. */
import assert from 'node:assert/strict'
import { asAdmin } from '../lab.ts'
import type { Group } from '../projects/groups.ts'
import type { ProjectSite } from '../projects/site.ts'
import { type } from '../readme/reader.ts'
import { eventually } from '../scenes.ts'
import { Gitea } from '../standby/gitea.ts'

const ROUNDS_MAX = 30
/** A step that ends with a command, and the host that it names for it. */
const STEP = /(?:, on (n\d))?: `([^`]+)`$/
const SMALL = `services:
  app:
    image: redis:7-alpine
    entrypoint: [sh, -c, "trap exit TERM; touch /data/precious; sleep 1d & wait"]
    volumes: [data:/data]
volumes: { data: }
`
const PINNED = 'x-constellation:\n  deploy:\n    on: n2\n'
const SETTINGS = `x-constellation:
  deploy:
    on: n3
    standby: n2
    backup:
      - { to: n2, verify_every: never }
`

export const REPLACE: Group = {
  name: 'replace',
  what: 'a host with data, a standby and backups is replaced by the printed commands',
  scenes: [{ what: 'all that n2 has moves or is saved, and no write is lost', play: replace }],
}

async function replace(site: ProjectSite): Promise<void> {
  const [, n2] = site.lab.hosts
  using gitea = new Gitea(site, 'sqlite')
  await gitea.start()
  await site.write(
    '.',
    {
      'old/compose.yaml': SMALL,
      'notes/compose.yaml': SMALL + SETTINGS,
      'wiki/compose.yaml': SMALL + PINNED,
    },
    n2,
  )
  await Promise.all(
    ['deploy ./old --on n2', 'deploy ./notes', 'deploy ./wiki'].map((words) => site.command(words, n2)),
  )
  await site.command('projects remove old')
  await eventually('notes has a backup', async () =>
    assert.match(await site.command('projects notes'), /backup: succeeded/),
  )
  await gitea.armed()

  let shown = await typeStep(site, 'begin: `sudo constellation what-if n2`')
  for (const line of [
    /needed +the data of "gitea/,
    /needed +the standby of "notes"/,
    /needed +the only backups of "notes"/,
    /removed project "old"/,
  ])
    assert.match(shown, line)
  await gitea.losesNothing('the replacement', async () => {
    for (let round = 0; !shown.includes('forgotten: n2'); round++) {
      assert.ok(round < ROUNDS_MAX, 'the steps come to an end')
      // `drain` has its next step in its last line.
      const [list = '', next = shown.slice(shown.lastIndexOf('\n'))] = shown.split('Next, to replace n2:\n')
      const isLast = next.includes('forget n2')
      if (isLast) assert.doesNotMatch(list.split('Only n2 has')[1], /^ +(needed|unknown) /m)
      const archives = isLast ? list.split('\n').filter((line) => line.includes('pack an archive')) : []
      for (const step of [...archives, ...next.trim().split('\n')])
        shown = await typeStep(site, step, /deploy (\/\S+)/.exec(next)?.[1])
    }
  })

  const saved = await asAdmin(n2, 'for each in *.tar; do tar -tf "$each"; done')
  for (const file of [/old_data\/_data\/precious/, /\.backups\/notes\/config/, /compose\.yaml/])
    assert.match(saved, file)
  assert.doesNotMatch(await asAdmin(n2, 'cat notes/compose.yaml wiki/compose.yaml'), /n2/)
  await n2.cutPower()
  assert.deepEqual(await gitea.verify(), [])
  assert.match(await site.command('projects backups notes'), /\bn1\b/)
  await assert.rejects(site.command('what-if n2'), /there is no host "n2"/)
}

/** Makes the edit that a step describes in the file of `folder`, or types its command. Returns what that prints. */
async function typeStep(site: ProjectSite, step: string, folder = '.'): Promise<string> {
  const [, verb, text = '', line] =
    /(write|add|delete) `([^`]+)` .*in the file \(compose.yaml:(\d+)\)/.exec(step) ?? []
  const edit = {
    write: `${line}s/[^ ].*/${text}/`,
    add: `/backup:/s/$/\\n      - ${text}/`,
    delete: `/${text.replace(' }', '')}/d`,
  }[verb ?? '']
  if (edit !== undefined) return type(site, `sed -i '${edit}' ${folder}/compose.yaml`, 'n2')
  const [, host, command] = STEP.exec(step) ?? []
  if (command === undefined) return ''
  if (step.includes('a few seconds later')) return eventually(step, () => type(site, command, host))
  // The exit code of `what-if` is about a failure of the host.
  return type(site, command.includes('what-if') ? `${command} || :` : command, host)
}

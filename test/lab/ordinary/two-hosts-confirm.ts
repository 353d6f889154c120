/* What a user of two hosts types and reads about `--confirm-writes`. The standby n1 has the vote. */
import assert from 'node:assert/strict'
import { GATE_LABEL } from '../../../providers/reach/wishes.ts'
import type { Group } from '../projects/groups.ts'
import type { ProjectSite } from '../projects/site.ts'
import { QUICK_START, stepsOf, typeSteps } from '../quick-start.ts'
import { eventually } from '../scenes.ts'

const COMPOSE = `services:
  web:
    image: nginx
    volumes: [notes:/notes]
    labels: [traefik.enable=true, "traefik.http.routers.notes.rule=Host(\`notes.example.com\`)"]
volumes: { notes: }
`

export const TWO_HOSTS_CONFIRM: Group = {
  name: 'two-hosts-confirm',
  what: '--confirm-writes is turned on and off in a cluster of two, which loses its voter in between',
  isBare: true,
  scenes: [
    { what: 'a running project gets the option, with a warning about the voter', play: turnOn },
    { what: 'without the voter, writes are blocked until the command that status names', play: loseVoter },
    { what: 'the option ends, and the label with it', play: turnOff },
  ],
}

async function turnOn(site: ProjectSite): Promise<void> {
  const [n1, n2, n3] = site.lab.hosts
  site.lab.visitor.rest(true)
  await n3.cutPower()
  await typeSteps(
    [n1, n2],
    stepsOf(QUICK_START).filter((step) => 'command' in step && / (install|init|join) /.test(step.command)),
  )
  await site.write('notes', { 'compose.yaml': COMPOSE }, n2)
  await type(site, 'deploy ./notes --on n2 --standby-on n1')
  assert.match(
    await type(site, 'deploy ./notes --confirm-writes --yes'),
    /losing the voter, now n1.*Done.*confirms writes/,
  )
  assert.equal(await labelOf(site), 'notes')
  assert.match(await type(site, 'projects notes'), /Writes: confirming.*notes.example.com \(web\)/)
  assert.match(await type(site, 'what-if n1 || :'), /answers reads on n2, but no writes/)
  assert.match(await type(site, 'what-if n2 || :'), /no confirmed write/)
  await eventually('a write is answered', async () => assert.ok(await isAnswered(site, 'POST')))
}

async function loseVoter(site: ProjectSite): Promise<void> {
  await site.lab.hosts[0].cutPower()
  assert.deepEqual([await isAnswered(site, 'POST'), await isAnswered(site, 'GET')], [false, true])
  await shows(site, 'status', /are blocked.*projects takeover notes/)
  await shows(site, 'projects notes', /Writes: stalled/)
  assert.match(await type(site, 'projects takeover notes --yes'), /answers writes without a standby/)
  await eventually('a write is answered', async () => assert.ok(await isAnswered(site, 'POST')))
  await shows(site, 'status', /writes are not confirmed/)
}

async function turnOff(site: ProjectSite): Promise<void> {
  await site.lab.hosts[0].boot()
  await shows(site, 'projects notes', /Standby: manual.*Writes: confirming/)
  await type(site, 'deploy ./notes --no-confirm-writes')
  assert.equal(await labelOf(site), '')
  assert.ok(await isAnswered(site, 'POST'))
}

/** Tells whether the application's own answer arrives through the holder's Traefik. */
async function isAnswered({ lab }: ProjectSite, method: string): Promise<boolean> {
  const { out } = await lab.hosts[1].run(
    `curl -sikL -m 10 -X ${method} --connect-to ::127.0.0.1: http://notes.example.com/`,
  )
  return /^server: nginx/im.test(out)
}

function labelOf({ lab }: ProjectSite): Promise<string> {
  return lab.hosts[1].must(
    `docker ps -f label=constellation.project=notes --format '{{.Label "${GATE_LABEL}"}}'`,
  )
}

async function shows(site: ProjectSite, words: string, pattern: RegExp): Promise<void> {
  await eventually(
    `${words} shows ${pattern}`,
    async () => assert.match(await type(site, `${words} || :`), pattern),
    120_000,
  )
}

async function type(site: ProjectSite, words: string): Promise<string> {
  const said = await site.command(`2>&1 ${words}`, site.lab.hosts[1])
  site.options.tell(`n2# constellation ${words}\n${said}`)
  return said.replace(/\s+/g, ' ')
}

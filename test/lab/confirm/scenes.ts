/* What `--confirm-writes` promises, shown with an application that never syncs. */
import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import type { ArmedPair } from '../standby/application.ts'
import { signal } from '../standby/chaos.ts'
import { type Entrance, successOf } from './client.ts'
import { Notes } from './notes.ts'

const UPLOAD_BYTES = 20e6
/** The lease of a lost holder has long ended by then, and the standby's copy is not yet too old for a takeover without the option. */
const NO_TAKEOVER_MS = 25_000

type Play = (notes: Notes, hosts: ArmedPair & { readonly third: Host }) => Promise<unknown>

/** Returns a scene that begins with whole hosts and a standby that confirms. */
function scene(what: string, play: Play): Scene<ProjectSite> {
  return {
    what,
    async play(site) {
      await site.mend()
      using notes = new Notes(site)
      const pair = await notes.ready()
      const third = site.lab.others(pair.holder).find((host) => host !== pair.standby) as Host
      await play(notes, { ...pair, third })
    },
  }
}

function underWriters(what: string, play: Play): Scene<ProjectSite> {
  return scene(what, (notes, hosts) => notes.losesNothing(() => play(notes, hosts)))
}

export const PROMISES: readonly Scene<ProjectSite>[] = [
  {
    what: 'through each Traefik, also to a published port, a write is on the standby when its answer arrives',
    isShort: true,
    async play(site) {
      using notes = new Notes(site)
      await notes.deploy()
      const { standby } = await notes.ready()
      for (const entrance of notes.entrances())
        for (const method of ['POST', 'DELETE'])
          notes.requireCopied(standby, await notes.write(entrance, method))
    },
  },
  scene(
    'a WebSocket, a streamed answer and an upload pass the gate',
    async (notes, { holder, standby, third }) => {
      for (const entrance of notes.entrances([holder, third])) {
        await echo(notes, entrance)
        notes.requireCopied(standby, await stream(notes, entrance))
      }
      notes.requireCopied(standby, await upload(notes, notes.entrances([third])[0]))
    },
  ),
  underWriters('a planned move loses no write', async (notes, { standby }) => {
    await notes.site.command(`projects move ${notes.name} ${standby.name} --yes`)
    await runsOn(notes, standby)
  }),
  underWriters('a power cut of the holder loses no write', async (notes, { holder, standby }) => {
    await holder.cutPower()
    await runsOn(notes, standby)
  }),
  underWriters("`kill -9` of the holder's agent loses no write", (_, { holder }) =>
    holder.must(signal('KILL')),
  ),
  underWriters("SIGSTOP of the holder's agent loses no write", async (notes, { holder, standby }) => {
    await holder.must(signal('STOP'))
    await runsOn(notes, standby)
    await notes.site.mend()
  }),
  underWriters(
    'writes go on without the standby, which then does not take over',
    async (notes, { holder, standby, third, epoch }) => {
      // A standby that has rebooted would not take over in any case.
      await standby.pullCable()
      await notes.takesWrites()
      await holder.pullCable()
      await standby.plugCable()
      await sleep(NO_TAKEOVER_MS)
      const shown = await eventually('the project waits for its holder', async () => {
        const now = await notes.shown(third)
        if (now?.state !== 'waiting' || now.epoch !== epoch) throw new Error(JSON.stringify(now))
        return now
      })
      notes.site.options.tell(`without ${holder.name}: ${shown.text}`)
      await notes.site.mend()
    },
  ),
  underWriters(
    'a holder without its standby loses no write in a power cut',
    async (notes, { holder, standby }) => {
      await standby.pullCable()
      await notes.takesWrites()
      await holder.cutPower()
      await notes.site.mend()
    },
  ),
  underWriters(
    'without a quorum and a standby, no write is acknowledged',
    async (notes, { holder, standby, third }) => {
      await Promise.all([standby.pullCable(), third.pullCable()])
      const fromMs = nowMs()
      await Promise.all(notes.entrances([holder]).map((entrance) => reachApplication(notes, entrance)))
      const { length } = notes.writes.filter(({ begunMs }) => begunMs > fromMs)
      if (length > 0) throw new Error(`${holder.name} has acknowledged ${length} writes on its own`)
      await notes.site.mend()
    },
  ),
  underWriters(
    "after a power cut of both just after an answer, the standby's copy has the write",
    async (notes, { holder, standby, third }) => {
      await notes.write(notes.entrances([third])[0])
      await Promise.all([standby.cutPower(), holder.cutPower()])
      await standby.boot()
      await eventually(
        'the user takes over',
        () => notes.site.command(`projects takeover ${notes.name} --yes`, third),
        120_000,
      )
      await runsOn(notes, standby)
    },
  ),
]

function runsOn({ watch }: Notes, host: Host): Promise<unknown> {
  return until(() => watch.hosts.includes(host), { within: 90_000, why: `it runs on ${host.name}` })
}

/** Sends a write, and waits for its end. @throws Error unless the application has stored it, since it would then say nothing about the gate */
async function reachApplication(notes: Notes, entrance: Entrance): Promise<void> {
  const body = randomBytes(100)
  const ended = notes.write(entrance, 'POST', body).catch(() => {})
  await until(async () => (await notes.client.ask(entrance)).includes(hash('sha1', body)), {
    why: 'the application stores the write',
  })
  await ended
}

async function echo({ client }: Notes, entrance: Entrance): Promise<void> {
  const headers = {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': 13,
    'sec-websocket-key': randomBytes(16).toString('base64'),
  }
  const sent = client.open(entrance, { headers }).end()
  sent.on('response', ({ statusCode }) => sent.emit('error', new Error(`a WebSocket gets ${statusCode}`)))
  const [, socket, head] = await once(sent, 'upgrade')
  let received = String(head)
  socket.on('error', () => {}).on('data', (chunk: Buffer) => (received += chunk))
  // This is a text frame with a mask of zeros.
  socket.write(Buffer.from([0x81, 0x85, 0, 0, 0, 0, ...Buffer.from('hello')]))
  await until(() => /welcome.*hello/s.test(received), { why: 'the WebSocket echoes' }).finally(() =>
    socket.destroy(),
  )
}

/** The application writes only after the client has seen the beginning of the answer. Returns the id of the note. */
async function stream({ client }: Notes, entrance: Entrance): Promise<string> {
  const body = randomBytes(100)
  const response = await successOf(client.open(entrance, { method: 'POST', path: '/streamed' }).end(body))
  await once(response, 'readable')
  const [answer] = await Promise.all([text(response), client.ask(entrance, { path: '/proceed' })])
  if (answer !== `working\n${hash('sha1', body)}`) throw new Error(`the streamed answer is "${answer}"`)
  return hash('sha1', body)
}

async function upload({ client }: Notes, entrance: Entrance): Promise<string> {
  const body = randomBytes(UPLOAD_BYTES)
  const sent = client.open(entrance, { method: 'PUT', headers: { expect: '100-continue' } })
  const id = await text(await successOf(sent.once('continue', () => sent.end(body))))
  if (id !== hash('sha1', body)) throw new Error('the upload has changed on its way')
  return id
}

/* What `--confirm-writes` promises, shown with an application that never syncs. */
import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import type { ProjectSite } from '../projects/site.ts'
import type { Scene } from '../scenes.ts'
import type { ArmedPair } from '../standby/application.ts'
import { type Entrance, successOf } from './client.ts'
import { Notes } from './notes.ts'

const UPLOAD_BYTES = 20e6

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
  scene('a power cut of the holder loses no write', (notes, { holder, standby }) =>
    notes.losesNothing(async () => {
      await holder.cutPower()
      await runsOn(notes, standby)
    }),
  ),
]

function runsOn({ watch }: Notes, host: Host): Promise<unknown> {
  return until(() => watch.hosts.includes(host), { within: 90_000, why: `it runs on ${host.name}` })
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

import { randomBytes } from 'node:crypto'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { pino } from 'pino'
import { Libp2pMesh } from '../../discovery/mesh/libp2p-mesh.ts'

// Prints the CPU time to send and receive one small message. Two meshes in this process pass it back and forth over loopback.

const MESSAGES = 5_000
const ROUNDS = 7
const PAYLOAD = randomBytes(200)
const KEY = randomBytes(32)

async function startMesh(): Promise<Libp2pMesh> {
  const mesh = new Libp2pMesh(
    {
      dataDir: '',
      clusterName: 'bench',
      keys: [KEY],
      listen: { host: '127.0.0.1', port: 0 },
      advertise: null,
    },
    { log: pino({ level: 'silent' }), privateKey: await generateKeyPair('Ed25519') },
  )
  await mesh.start()
  return mesh
}

/** Microseconds of CPU time for each message of one round. */
async function round(near: Libp2pMesh, far: Libp2pMesh, channel: string): Promise<number> {
  const before = process.cpuUsage()
  await new Promise<void>((resolve) => {
    let left = MESSAGES
    for (const mesh of [near, far])
      mesh.onMessage(channel, (from) => (--left > 0 ? mesh.send(from, channel, PAYLOAD) : resolve()))
    near.send(far.id, channel, PAYLOAD)
  })
  const { user, system } = process.cpuUsage(before)
  return (user + system) / MESSAGES
}

const [near, far] = [await startMesh(), await startMesh()]
await near.dial(far.advertise)
const costs: string[] = []
for (let i = 0; i < ROUNDS; i++) costs.push((await round(near, far, `round-${i}`)).toFixed(1))
process.stdout.write(`µs for a message, from the first round to the last: ${costs.join(' ')}\n`)
await Promise.all([near.stop(), far.stop()])

/* The process that asks ports from the visitor's network namespace: `probe.ts PROBES`. It prints one `ProbeResult` a line, and ends with its input. */
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { connect } from 'node:net'
import { createInterface } from 'node:readline'
import packet from 'dns-packet'
import { nowMs, TIMEOUT_MS } from '../machines/visitor.ts'
import { type PortProbe, type ProbeResult, RELAY_REQUEST } from './probes.ts'

const EVERY_MS = 250
const QUESTION = packet.encode({ type: 'query', questions: [{ type: 'TXT', name: 'who.test' }] })
const keptSockets = new Map<PortProbe, Promise<Socket>>()

/** Opens a TCP connection, and passes each line to `read` until that returns the answer. */
function talk(
  { address, port }: PortProbe,
  signal: AbortSignal,
  read: (line: string, send: (line: string) => void) => string | null,
  opening = '',
): Promise<string> {
  const socket = connect({ host: address, port, signal })
  socket.write(opening)
  return new Promise<string>((resolve, reject) => {
    socket.on('error', reject).on('close', () => reject(new Error('closed')))
    createInterface({ input: socket })
      .on('error', reject)
      .on('line', (line) => {
        const answer = read(line, (text) => socket.write(`${text}\r\n`))
        if (answer !== null) resolve(answer)
      })
  }).finally(() => socket.destroy())
}

/** A connected socket receives only the answers that come from the address that it has asked. */
async function connectedSocket({ address, port }: PortProbe): Promise<Socket> {
  const socket = createSocket('udp4').setMaxListeners(0)
  socket.on('error', () => {}).connect(port, address)
  await once(socket, 'connect')
  return socket
}

async function askName(socket: Socket, signal: AbortSignal): Promise<string> {
  socket.send(QUESTION)
  const [message] = await once(socket, 'message', { signal })
  const [record] = packet.decode(message).answers ?? []
  if (record?.type !== 'TXT') throw new Error('no record')
  return String(record.data)
}

const KINDS: Record<PortProbe['kind'], (probe: PortProbe, signal: AbortSignal) => Promise<string>> = {
  async route(probe, signal) {
    const request = `GET /api/healthz HTTP/1.0\r\nHost: ${probe.name}\r\n\r\n`
    const status = await talk(probe, signal, (line) => line.split(' ')[1] ?? line, request)
    if (status !== '200') throw new Error(status)
    return status
  },
  greeting: (probe, signal) => talk(probe, signal, (line) => line),
  relay(probe, signal) {
    const commands = [...RELAY_REQUEST]
    return talk(probe, signal, (line, send) => {
      if (line[3] === '-') return null
      const next = commands.shift()
      if (next === undefined) return line
      send(next)
      return null
    })
  },
  async dns(probe, signal) {
    await using socket = await connectedSocket(probe)
    return await askName(socket, signal)
  },
  'dns-one-port': async (probe, signal) =>
    askName(await keptSockets.getOrInsertComputed(probe, connectedSocket), signal),
}

async function ask(probe: PortProbe): Promise<void> {
  const at = nowMs()
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  const outcome = await KINDS[probe.kind](probe, signal).then(
    (answer) => ({ answer, failure: null }),
    (error) => ({ answer: null, failure: signal.aborted ? 'timeout' : (error.code ?? error.message) }),
  )
  const result: ProbeResult = { name: probe.name, at, endedAt: nowMs(), ...outcome }
  process.stdout.write(`${JSON.stringify(result)}\n`)
}

const probes: PortProbe[] = JSON.parse(process.argv[2] ?? '')
setInterval(() => probes.map(ask), EVERY_MS)
process.stdin.on('close', () => process.exit()).resume()

/*
 * The process of the verifying visitor, which runs in the visitor's network namespace. Each line of its input is a `Plan`
 * that replaces the one before. It prints one `Verified` a line, and ends with its input.
 */
import { type IncomingMessage, request as plainRequest } from 'node:http'
import { request as secureRequest } from 'node:https'
import { createInterface } from 'node:readline'
import { createSecureContext, type SecureContext, type TLSSocket } from 'node:tls'
import { nowMs, TIMEOUT_MS } from '../machines/visitor.ts'
import type { Plan, Target, Verified } from './verifier.ts'

/** What a host without power, cable or Traefik causes. Any other error comes from TLS. */
const UNREACHED = ['ABORT_ERR', 'ECONNREFUSED', 'ECONNRESET', 'EHOSTUNREACH', 'EPIPE']

function get(request: typeof secureRequest, options: object): Promise<IncomingMessage> {
  return new Promise((resolve, reject) =>
    request({ ...options, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, resolve)
      .on('error', reject)
      .end(),
  )
}

/** As a browser that is given only the name. */
async function visit({ name, address }: Target, secureContext: SecureContext): Promise<Verified> {
  const base = { name, address, at: nowMs(), serial: null, isRefused: false }
  const place = { host: address, headers: { host: name } }
  try {
    const redirect = (await get(plainRequest, place)).on('error', () => {}).resume()
    const answer = await get(secureRequest, { ...place, servername: name, secureContext })
    const serial = (answer.socket as TLSSocket).getPeerX509Certificate()?.serialNumber ?? null
    answer.on('error', () => {}).resume()
    const isRedirected = redirect.headers.location === `https://${name}/`
    return { ...base, serial, result: isRedirected ? String(answer.statusCode) : 'no redirect' }
  } catch (error) {
    const { code = String(error) } = error as NodeJS.ErrnoException
    return { ...base, result: code, isRefused: !UNREACHED.includes(code) }
  }
}

let timers: NodeJS.Timeout[] = []
createInterface({ input: process.stdin })
  .on('line', (line) => {
    const { roots, targets }: Plan = JSON.parse(line)
    const context = createSecureContext({ ca: [...roots] })
    const print = (done: Verified) => process.stdout.write(`${JSON.stringify(done)}\n`)
    for (const timer of timers) clearInterval(timer)
    timers = targets.map((each) => setInterval(() => void visit(each, context).then(print), each.everyMs))
  })
  .on('close', () => process.exit())

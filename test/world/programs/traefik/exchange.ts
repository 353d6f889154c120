/* What the parts of the fake Traefik hand to each other. A body is held whole, so nothing is streamed. */

import { type IncomingHttpHeaders, STATUS_CODES } from 'node:http'
import { BlockList, isIP } from 'node:net'
import { currentProcess, type Process } from '../../kernel/process.ts'

/** A visitor's request. */
export interface Request {
  readonly method: string
  readonly path: string
  /** Empty, or with its question mark. */
  readonly query: string
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
  readonly client: string
  readonly isTls: boolean
  /** It is aborted when the visitor has gone. */
  readonly signal: AbortSignal
}

/** The answer of a server, or of Traefik itself. */
export interface Response {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: string | Buffer
  /** No server has got any part of the request, so it may be sent again. */
  readonly isUnsent?: boolean
}

/** A router, a service, or middlewares before either. */
export type Handler = (request: Request) => Promise<Response>

/** A mistake in the configuration, for which Traefik disables the routers that depend on it. */
export class Mistake extends Error {}

/** Fails the scene, because Traefik would do something here that this fake does not. */
export function refuse(what: string): never {
  return (currentProcess() as Process).host.world.refuse(`this of Traefik: ${what}`)
}

/** Returns an answer of Traefik itself. */
export function answer(status: number, body = STATUS_CODES[status] ?? '', headers = {}): Response {
  return { status, headers, body }
}

/** Returns an object of the provider `http`, whose name may have that suffix. @throws Mistake if there is none */
export function named<T>(objects: Readonly<Record<string, T>> | undefined, name: string): T {
  const own = ownName(name)
  if (objects === undefined || !Object.hasOwn(objects, own)) throw new Mistake(`"${name}" does not exist`)
  return objects[own] as T
}

/** Takes the suffix of the provider `http` from a name. */
export function ownName(name: string): string {
  return name.replace(/@http$/, '')
}

/** Returns a test for the IPv4 addresses within some addresses and networks. @throws Mistake */
export function addressTest(ranges: readonly string[]): (address: string) => boolean {
  const list = new BlockList()
  for (const range of ranges) {
    const [, address = '', prefix] = /^([^/]*)(?:\/(\d+))?$/.exec(range) ?? []
    const bits = isIP(address) === 4 ? 32 : 128
    if (isIP(address) === 0 || Number(prefix) > bits) throw new Mistake(`"${range}" is no range of addresses`)
    if (bits === 32) list.addSubnet(address, Number(prefix ?? bits))
  }
  return (address) => list.check(address)
}

/** Compiles a regular expression of Go, as far as JavaScript reads it alike. @throws Mistake */
export function goRegExp(source: string): RegExp {
  const plain = source.replace(/^\(\?i\)/, '')
  if (/\(\?[^:]|\\[1-9ApPQz]|\[:/.test(plain)) refuse(`the expression ${source}`)
  try {
    return new RegExp(plain, plain === source ? '' : 'i')
  } catch {
    throw new Mistake(`"${source}" is no regular expression`)
  }
}

/** Returns the items in an order of chance, as Go walks a map. */
export function shuffled<T>(items: Iterable<T>): T[] {
  const drawn = Array.from(items, (item) => ({ item, lot: Math.random() }))
  return drawn.sort((a, b) => a.lot - b.lot).map(({ item }) => item)
}

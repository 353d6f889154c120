import { MeshError } from './errors.ts'
import type { Mesh, PeerId, RequestOptions } from './types.ts'

const CHANNEL = 'report'

/** Makes a report for the node `from`. The question comes from another node, so check it. The result must survive JSON. */
type Reporter = (question: unknown, from: PeerId, signal: AbortSignal) => unknown

/** Lets one node ask another for a named report. Question and report travel as JSON, each in one frame of the mesh. */
export class NodeReports {
  readonly #mesh: Pick<Mesh, 'id' | 'request'>
  readonly #reporters = new Map<string, Reporter>()

  constructor({ mesh }: { readonly mesh: Pick<Mesh, 'id' | 'request' | 'onRequest'> }) {
    this.#mesh = mesh
    mesh.onRequest(CHANNEL, (from, payload, signal) => this.#answer(from, payload, signal))
  }

  /** Answers questions for this report from now on. @throws Error if the name is taken */
  offer(name: string, reporter: Reporter): void {
    if (this.#reporters.has(name)) throw new Error(`the report ${name} is offered twice`)
    this.#reporters.set(name, reporter)
  }

  /**
   * Asks a node, which may be this one.
   * @throws MeshError as `Mesh.request`, also if the node is of a release without this report
   */
  async ask(peer: PeerId, name: string, question: unknown, options: RequestOptions): Promise<unknown> {
    const payload = encode({ name, question })
    if (peer !== this.#mesh.id) return decode(await this.#mesh.request(peer, CHANNEL, payload, options))
    const signals = [AbortSignal.timeout(options.timeoutMs), ...(options.signal ? [options.signal] : [])]
    return decode(await this.#answer(peer, payload, AbortSignal.any(signals)))
  }

  async #answer(from: PeerId, payload: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const { name, question } = Object(decode(payload))
    const reporter = this.#reporters.get(name)
    if (reporter === undefined) throw new MeshError('MSH_REMOTE', 'this node makes no such report')
    return encode(await reporter(question, from, signal))
  }
}

function encode(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value ?? null))
}

function decode(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes))
  } catch (cause) {
    throw new MeshError('MSH_PROTOCOL', 'a report or its question is not JSON', { cause })
  }
}

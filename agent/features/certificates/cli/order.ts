import { setTimeout as sleep } from 'node:timers/promises'
import { lasting } from '../../../../runtime/words.ts'
import type { ApiClient } from '../../../cli/api-client.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { CliIo } from '../../../cli/io.ts'
import type { CertificateList } from '../manage/list.ts'
import type { OrderJson } from '../ordering/routes.ts'
import { orderText, when } from './list.ts'

export interface OrderOptions extends ClientOptions {
  readonly wait: boolean
  /** Milliseconds. */
  readonly timeout: number
}

const POLL_MS = 500

/** `certificates order` and `renew`: asks the cluster, and follows the orders until each has succeeded or failed once. */
export async function runOrder(
  io: CliIo,
  verb: 'order' | 'renew',
  names: readonly string[],
  options: OrderOptions,
): Promise<void> {
  const api = await connect(options, io)
  const query = names.map((name) => `name=${encodeURIComponent(name)}`).join('&')
  const answer = await api.expectJson(`/api/v1/certificates/${verb}?${query}`, { method: 'POST' })
  const asked = (answer as Pick<CertificateList, 'orders'>).orders
  const { orders, certificates } = options.wait
    ? await follow(io, api, asked, options.timeout)
    : { orders: asked, certificates: [] }
  if (orders.some(({ state }) => state === 'failing' || state === 'refused')) io.exitCode = 1
  if (options.json === true) io.writeJson({ orders })
  for (const order of options.json === true ? [] : orders) {
    const [until] = certificates
      .filter(({ id }) => order.coveredBy.includes(id))
      .map(({ notAfter }) => notAfter)
      .sort()
      .reverse()
    const valid =
      order.state === 'valid'
        ? [until === undefined ? 'valid' : `valid until ${when(until, Date.now())}`]
        : []
    const line = `${order.id}: ${[...valid, orderText(order, Date.now())].filter(Boolean).join('; ')}`
    if (order.problem !== null && !isOpen(order)) io.note(line)
    else io.print(line)
  }
  if (options.json !== true && io.exitCode === 1) io.note('`constellation doctor` says what to do')
  if (options.wait && orders.some(isOpen))
    throw new CliError(
      'CLI_BUSY',
      `not done after ${lasting(options.timeout)}; the cluster goes on, and \`constellation certificates list\` shows how far it is`,
    )
}

function isOpen({ state }: OrderJson): boolean {
  return state === 'waiting' || state === 'ordering'
}

async function follow(
  io: CliIo,
  api: ApiClient,
  asked: readonly OrderJson[],
  timeoutMs: number,
): Promise<Pick<CertificateList, 'orders' | 'certificates'>> {
  const deadline = performance.now() + timeoutMs
  const told = new Map<string, string>()
  const tell = (about: string, state: string, line: string): void => {
    if (told.get(about) !== state) io.note(line)
    told.set(about, state)
  }
  let orders = asked
  let certificates: CertificateList['certificates'] = []
  for (; ; await sleep(POLL_MS)) {
    // The order outlives a restart of this agent.
    const list = (await api.expectJson('/api/v1/certificates').catch((error: unknown) => {
      if (!(error instanceof CliError) || error.code !== 'CLI_FAILED') throw error
      tell('', 'silent', `${error.message}; still waiting`)
      return null
    })) as CertificateList | null
    if (list?.isCurrent === false) tell('', 'alone', 'no leader answers; still waiting')
    if (list?.isCurrent === true) {
      certificates = list.certificates
      // The first result counts: a failed order is open again at its next attempt.
      orders = orders.map((order) => (isOpen(order) ? successorOf(order, list) : order))
    }
    if (!orders.some(isOpen) || performance.now() >= deadline) return { orders, certificates }
    for (const order of orders.filter(isOpen))
      tell(order.id, order.state, `${order.id}: ${orderText(order, Date.now())}`)
  }
}

/** A wildcard may have taken over the names of an order. */
function successorOf(order: OrderJson, { orders }: CertificateList): OrderJson {
  const found =
    orders.find(({ id }) => id === order.id) ??
    orders.find(({ names }) => order.names.some((name) => names.includes(name)))
  return (
    found ?? {
      ...order,
      state: 'refused',
      problem: { code: 'not-wanted', message: 'nothing wants it any longer' },
    }
  )
}

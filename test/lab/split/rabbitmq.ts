/* examples/rabbitmq: software that forms its own cluster from the stable names of its copies. */
import { deepEqual } from 'node:assert/strict'
import type { Host } from '../../real/hosts/host.ts'
import { quoted } from '../lab.ts'
import { makeImages } from '../machines/images.ts'
import { nowMs } from '../machines/visitor.ts'
import { copyExamples, typeExample } from '../projects/examples.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { seconds } from '../standby/application.ts'

const NODES = ['rabbit@rabbit-1', 'rabbit@rabbit-2', 'rabbit@rabbit-3']
const QUEUE = 'queues/%2f/orders'
/** Erlang takes about a minute to give up on a silent node. */
const WITHIN_MS = 180_000

export const RABBITMQ: readonly Scene<ProjectSite>[] = [
  {
    what: 'three RabbitMQ nodes form their cluster from one Compose file',
    async play(site) {
      const [n1] = site.lab.hosts
      await makeImages(n1, 'rabbitmq')
      await copyExamples(n1)
      await typeExample(site, 'rabbitmq')
      const password = await n1.must('cat /home/admin/rabbitmq-password')
      await site.lab.onAll(`echo 'user = admin:${password}' >/root/rabbitmq.curl`)
      await manage(n1, 'PUT', QUEUE, { durable: true, arguments: { 'x-queue-type': 'quorum' } })
      await allOnline(site)
      await site.well()
    },
  },
  {
    what: "a quorum queue keeps every confirmed message through a power cut of its leader's host",
    async play(site) {
      const { lab } = site
      const names = await nodeNames(site)
      const { leader } = await manage<{ leader: string }>(lab.hosts[0], 'GET', QUEUE)
      const victim = lab.hosts[names.indexOf(leader)] as Host
      const [witness] = lab.others(victim)
      // RabbitMQ 4.0 does not sync the feature flags that it writes at its first start, and cannot boot if that file is empty.
      await victim.must('sync -f /var/lib/docker')
      const before = await publish(victim, 'before', 50)
      const cutAtMs = nowMs()
      await victim.cutPower()
      const first = await eventually(
        'the queue takes a message',
        () => publish(witness, 'first', 1),
        WITHIN_MS,
      )
      site.options.tell(`the queue confirms a message ${seconds(nowMs() - cutAtMs)} after the power cut`)
      const meanwhile = await publish(witness, 'meanwhile', 50)
      await site.mend()
      await allOnline(site)
      deepEqual(await nodeNames(site), names)
      deepEqual(await consume(victim), [...before, ...first, ...meanwhile])
    },
  },
  {
    what: 'the nodes keep their names and the queue through stop and start',
    async play(site) {
      const [n1, n2] = site.lab.hosts
      const names = await nodeNames(site)
      const sent = await publish(n1, 'stopped', 10)
      await site.command('projects stop rabbitmq')
      await site.command('projects start rabbitmq')
      await allOnline(site)
      deepEqual(await nodeNames(site), names)
      deepEqual(await consume(n2), sent)
    },
  },
]

/** Calls the management API of the node on a host. @throws Error unless it succeeds */
async function manage<T>(host: Host, method: string, path: string, body?: object): Promise<T> {
  const data = body === undefined ? '' : `--json ${quoted(JSON.stringify(body))}`
  const curl = `curl -sS --fail-with-body -m 10 -K /root/rabbitmq.curl -X ${method} ${data}`
  return JSON.parse((await host.must(`${curl} http://127.0.0.1:15672/api/${path}`)) || 'null')
}

function nodeNames({ lab }: ProjectSite): Promise<string[]> {
  return Promise.all(
    lab.hosts.map(async (host) => (await manage<{ node: string }>(host, 'GET', 'overview')).node),
  )
}

/** Waits until each node says that the queue has a running member on all three. */
async function allOnline({ lab }: ProjectSite): Promise<void> {
  const look = async () => {
    for (const host of lab.hosts)
      deepEqual((await manage<{ online?: string[] }>(host, 'GET', QUEUE)).online?.sort(), NODES)
  }
  await eventually('the queue is on three nodes', look, WITHIN_MS)
}

/** Publishes numbered messages, and returns them. The API answers once the queue has confirmed a message. */
async function publish(host: Host, word: string, count: number): Promise<string[]> {
  const payloads = Array.from({ length: count }, (_, index) => `${word} ${index}`)
  for (const payload of payloads) {
    const message = {
      routing_key: 'orders',
      payload,
      payload_encoding: 'string',
      properties: { delivery_mode: 2 },
    }
    deepEqual(await manage(host, 'POST', 'exchanges/%2f/amq.default/publish', message), { routed: true })
  }
  return payloads
}

/** Empties the queue. A message that was sent again after a timeout may be there twice, and is returned once. */
async function consume(host: Host): Promise<string[]> {
  const wanted = { count: 1000, ackmode: 'ack_requeue_false', encoding: 'auto' }
  const messages = await manage<{ payload: string }[]>(host, 'POST', `${QUEUE}/get`, wanted)
  return [...new Set(messages.map(({ payload }) => payload))]
}

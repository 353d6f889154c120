import type { Lease, OverviewCopy, OverviewHost, OverviewService } from '../../model.ts'
import { type Api, url } from '../data/api.ts'
import type { Question } from '../data/app.ts'
import { isUsable } from '../data/services.ts'
import { listed } from '../data/words.ts'
import { Field } from '../parts/dialog.tsx'
import { drainQuestion } from './procedures.ts'

const ORDERS = {
  Cordon: [
    'gets no new traffic, and hands its vote to a host without one, if there is any. Its containers keep running.',
    'is cordoned',
  ],
  Drain: [
    'gets no new traffic, gives up its leases, and hands its vote to a host without one, if there is any. Projects that can move or have a standby leave it, and so do services that run once. Other projects stay.',
  ],
  Uncordon: ['gets traffic again, and may vote and hold leases.', 'is back in service'],
} as const

/** Names the services that lose their last usable copy. */
function losses(services: readonly OverviewService[], goes: (copy: OverviewCopy) => boolean): string {
  const lost = services.filter(({ copies }) => copies.some(isUsable) && copies.filter(isUsable).every(goes))
  return lost.length === 0
    ? ''
    : ` There is no other usable instance of ${listed(lost.map(({ name }) => name))}.`
}

export function hostOrder(
  api: Api,
  verb: keyof typeof ORDERS,
  { id, name }: Pick<OverviewHost, 'id' | 'name'>,
  services: readonly OverviewService[],
): Question {
  const [effect, done] = ORDERS[verb]
  const lost = verb === 'Uncordon' ? '' : losses(services, ({ node }) => node === name)
  const relief =
    verb === 'Drain' && lost !== '' && services.some(({ project }) => project !== undefined)
      ? ' That of a project which leaves starts on its new host.'
      : ''
  return {
    title: `${verb} ${name}?`,
    says: `${name} ${effect}${lost}${relief}`,
    verb,
    async run() {
      if (verb === 'Drain') return drainQuestion(api, { id, name })
      await api.put(url`api/v1/nodes/${id}/${verb.toLowerCase()}`)
      return `${name} ${done}.`
    },
  }
}

/** Begins or ends the maintenance of a host, or with `id` of one copy on it. */
export function maintenance(
  api: Api,
  enable: boolean,
  { node, id }: { readonly node: string; readonly id?: string },
  services: readonly OverviewService[],
): Question {
  const what = id === undefined ? node : `${id} on ${node}`
  const verb = enable ? 'Begin maintenance' : 'End maintenance'
  const who = id === undefined ? 'Each of its services' : 'This instance'
  const lost = losses(services, (copy) => copy.node === node && (id ?? copy.id) === copy.id)
  return {
    title: `${verb} of ${what}?`,
    says: enable
      ? `${who} leaves DNS and Traefik until you end it. Nothing is stopped.${lost}`
      : `${who} gets traffic again if its checks pass.`,
    verb,
    fields: enable && (
      <Field label="Reason">
        <input name="reason" />
      </Field>
    ),
    async run(field) {
      const instance = id === undefined ? '' : url`&instance=${id}`
      await api.put(
        url`api/v1/nodes/${node}/maintenance?enable=${enable}&reason=${field('reason')}` + instance,
      )
      return `The maintenance of ${what} has ${enable ? 'begun' : 'ended'}.`
    },
  }
}

export function moveLease(api: Api, { name, holder }: Lease, hosts: readonly OverviewHost[]): Question {
  const others = hosts.filter((host) => host.status === 'alive' && !host.draining && host.name !== holder)
  return {
    title: `Move ${name}?`,
    says: `${holder} gives the lease up, and then the other host takes it. In between, nobody does its work.`,
    verb: 'Move',
    fields: (
      <Field label="New holder">
        <select name="to">
          <option value="">the best other host</option>
          {others.map((host) => (
            <option key={host.id}>{host.name}</option>
          ))}
        </select>
      </Field>
    ),
    async run(field) {
      const how = field('to') === '' ? 'release' : url`move?to=${field('to')}`
      return `${(await api.put<Lease>(url`api/v1/leases/${name}/` + how)).holder} holds ${name}.`
    },
  }
}

import { NOTIFY_PREFIX } from '../../../consensus/client.ts'
import type { Notifier } from '../../../providers/notify/notifier.ts'
import type { NotifyOptions } from '../../../providers/notify/options.ts'
import { whyUnusable } from '../../../providers/notify/receivers/deliver.ts'
import { listed } from '../../../runtime/words.ts'
import type { Host } from '../../contract/host.ts'
import { explained, type Finding, ok } from '../../findings/finding.ts'
import type { FindingSource } from '../../findings/source.ts'
import { finding } from './codes.ts'

/** Receivers that fail, and what would keep this node from sending when its turn comes. */
export function receiverSources(
  { node, client, options }: Host<NotifyOptions>,
  notifier: Notifier,
): readonly FindingSource[] {
  const notify = options()
  const failing: FindingSource = {
    isShared: true,
    find: async () =>
      (await notifier.receivers()).receivers
        .filter(({ state }) => state === 'failing' || state === 'stopped')
        .map(({ name, error }) =>
          finding('receiver-failing', {
            node: null,
            subject: name,
            ...explained(`notifications do not reach ${name}`, `${error}`),
          }),
        ),
    async summaries() {
      const { sender, receivers } = await notifier.receivers()
      return sender === null
        ? []
        : [ok('messages', `${sender} sends to ${listed(receivers.map(({ name }) => name))}`)]
    },
    onChange: (listener) => client.watch({ kind: 'prefix', prefix: `${NOTIFY_PREFIX}breakers/` }, listener),
  }
  const own: FindingSource = {
    async find() {
      const found: Finding[] = []
      for (const { name: subject } of (await notifier.receivers()).receivers) {
        const receiver = notify.receivers.find(({ name }) => name === subject)
        const why = receiver ? await whyUnusable(receiver) : 'only other nodes have this receiver'
        if (why === null) continue
        const texts = explained(`${node} cannot send to ${subject}`, why)
        found.push(finding(receiver ? 'receiver-unusable' : 'receivers-differ', { node, subject, ...texts }))
      }
      return found
    },
  }
  return notify.receivers.length === 0 ? [failing] : [failing, own]
}

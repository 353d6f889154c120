import type { KvOperation } from '../../consensus/client.ts'
import { IDLE_MS, type NotifyContext } from './context.ts'
import { entriesFor } from './incidents/alerter.ts'
import { cut, idOf, type Notice } from './message.ts'
import type { OutboxStore } from './outbox/store.ts'

/** What the notifier needs of a feature with news. `agent/contract/news.ts` gives the rules. */
export interface NewsSource {
  next(
    signal: AbortSignal,
  ): Promise<Readonly<{ title: string; lines: readonly string[]; noting: KvOperation }> | number>
  onChange(listener: () => void): () => void
}

/** Puts news into the outbox. Returns the milliseconds until the next round. @throws ConsensusError */
export async function queueNews(
  { clock, options, cluster }: NotifyContext,
  source: Pick<NewsSource, 'next'>,
  storeWith: (noting: KvOperation) => OutboxStore,
  signal: AbortSignal,
): Promise<number> {
  const news = await source.next(signal)
  if (typeof news === 'number') return Math.min(news, IDLE_MS)
  const [{ title, lines, noting }, wall] = [news, clock.wall()]
  const id = idOf(noting.key, lines, wall)
  const text = cut(lines.join('\n'), 7000)
  const body: Notice = {
    type: 'news',
    thread: id,
    severity: 'warn',
    title,
    text,
    findings: [],
    direct: false,
  }
  await storeWith(noting).write(
    entriesFor({ id, time: new Date(wall).toISOString(), cluster, body }, options(), wall),
  )
  return IDLE_MS
}

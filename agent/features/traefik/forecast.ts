import { isBehindNat } from '../../../discovery/membership/nat.ts'
import { listed } from '../../../runtime/words.ts'
import type { Consequence, Judgement } from '../../contract/consequence.ts'
import type { Forecast, Loss } from '../../contract/forecast.ts'

/** Whose agents a Traefik polls, and the nodes that did not say. */
interface Polled {
  readonly pollers: readonly { readonly node: string; readonly status: number }[]
  readonly missing: readonly string[]
}

/** Judges whether a Traefik remains, and whether anything leads visitors to it. */
export function traefikForecast(polled: Polled): Forecast {
  return (loss, earlier) => [{ kind: 'traefik', ...judge(polled, loss, earlier) }]
}

function judge({ pollers, missing }: Polled, loss: Loss, earlier: readonly Consequence[]): Judgement {
  const { lost, remaining, membership } = loss
  const gone = [...lost].filter((name) => pollers.some(({ node }) => node === name))
  const left = [
    ...new Set(
      pollers.filter(({ node, status }) => status < 400 && remaining.has(node)).map(({ node }) => node),
    ),
  ]
  const remedy = 'run `sudo constellation setup --traefik` on another host that visitors can reach'
  if (left.length === 0) {
    const silent = missing.filter((name) => remaining.has(name) || (gone.length === 0 && lost.has(name)))
    if (silent.length > 0) return { outcome: 'unknown', text: `${listed(silent)} did not answer` }
    if (pollers.length === 0) return { outcome: 'not-set-up', text: 'no Traefik polls an agent' }
    return {
      outcome: gone.length > 0 ? 'down' : 'already-down',
      text: 'no remaining host has a Traefik that receives routes',
      remedy,
    }
  }
  const text = `it runs on ${listed(left)}`
  if (gone.length === 0) return { outcome: 'holds', text }
  const wasPublic = membership.members().some((each) => gone.includes(each.name) && !isBehindNat(each))
  if (wasPublic && left.every((name) => isBehindNat(remaining.get(name))))
    return { outcome: 'unknown', text: `${text}, behind NAT, where visitors need a forwarded port`, remedy }
  const redirects = earlier.some(
    ({ kind, outcome }) => (kind === 'address' || kind === 'public-dns') && outcome !== 'not-set-up',
  )
  if (redirects) return { outcome: 'holds', text }
  return {
    outcome: 'reduced',
    text: `${text}, but the cluster does not send the visitors of ${listed(gone)} there`,
    remedy: 'run `sudo constellation setup --address ADDRESS` on each host, or set up public DNS',
  }
}

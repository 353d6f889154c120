import type { VNode } from 'preact'
import { LINKS, type OverviewCopy } from '../../model.ts'
import { useApp } from '../data/app.ts'
import { clock } from '../data/words.ts'

const BROKEN = { label: 'label wrong', instance: 'no instance', check: 'check fails', router: 'not routed' }

interface ChainProps {
  readonly copy: OverviewCopy
  /** The output of its checks follows, so the chain does not repeat it. */
  readonly aboveOutput?: boolean
}

/** The way from the labels of a copy to Traefik, up to the first link that is broken. */
export function Chain({ copy: { node, route }, aboveOutput }: ChainProps): VNode | null {
  if (route === null) return null
  const { broken } = route
  const links = ['label read', `runs on ${node}`, 'check passes', 'router made']
  return (
    <ol class="chain">
      {links.slice(0, broken === null ? undefined : LINKS.indexOf(broken.link)).map((link) => (
        <li key={link}>{link}</li>
      ))}
      {broken === null ? (
        <Fetched />
      ) : (
        <li>
          <span class="bad">{BROKEN[broken.link]}</span>
          {!(aboveOutput && broken.link === 'check') && `: ${broken.why}`}
        </li>
      )}
    </ol>
  )
}

function Fetched(): VNode {
  const { poll, findings } = useApp().live.cluster.value ?? {}
  if (!poll) return <li class="bad">not fetched: no Traefik gets routes</li>
  if (findings?.some(({ code }) => code === 'traefik-not-polling'))
    return <li class="bad">not fetched since {clock(poll.at)}</li>
  if (!poll.isCurrent) return <li>routes have changed since Traefik fetched them at {clock(poll.at)}</li>
  return <li title={`from ${poll.node}`}>fetched by Traefik at {clock(poll.at)}</li>
}

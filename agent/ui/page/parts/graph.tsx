import type { VNode } from 'preact'
import type { OverviewCopy, OverviewService, Router } from '../../model.ts'
import { COPY_STANDINGS } from '../data/services.ts'
import { joined, type StatusLabel } from '../data/words.ts'
import { Named, State } from './text.tsx'

/** Who routes to whom: routers, their load balancer, its copies. These are lists, which the styles join with lines. */
export function Graph({ service: { routers, copies } }: { readonly service: OverviewService }): VNode {
  return (
    <>
      {[...Map.groupBy(routers, ({ target }) => target)].map(([target, leading]) => {
        const reached = copies.filter(({ route }) => route?.targets.includes(target))
        return (
          <div class="graph" key={target}>
            <ul class="from" aria-label="Routers">
              {leading.map(routerNode)}
            </ul>
            <div class="via">
              <div>
                {shortName(target)}
                <small>{reached.length > 0 ? 'load balancer' : 'defined elsewhere'}</small>
              </div>
            </div>
            {reached.length > 0 && (
              <ul class="to" aria-label="Instances">
                {reached.map(copyNode)}
              </ul>
            )}
          </div>
        )
      })}
    </>
  )
}

function shortName(key: string): string {
  return key.split('.').slice(2).join('.')
}

function routerNode({ name, rule, entryPoints, middlewares }: Router): VNode {
  const about = [
    `${name.split('.', 1)[0]} router ${shortName(name)}`,
    entryPoints.length > 0 && `at ${entryPoints.join(', ')}`,
    middlewares.length > 0 && `through ${middlewares.join(', ')}`,
  ]
  return (
    <li key={name}>
      <div>
        <span class="mono">{rule}</span>
        <small>{joined(about)}</small>
      </div>
    </li>
  )
}

function copyNode({ id, node, address, state, route }: OverviewCopy): VNode {
  const standing: StatusLabel = route?.broken
    ? { tone: state === 'out' ? 'off' : 'bad', word: 'no traffic' }
    : COPY_STANDINGS[state]
  return (
    <li key={`${node} ${id}`}>
      <div>
        <Named kind="hosts" name={node} /> <State of={standing} />
        <small>{address}</small>
      </div>
    </li>
  )
}

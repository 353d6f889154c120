import { pino } from 'pino'
import type { RenderOptions } from '../../../providers/traefik/document/render.ts'
import { TraefikView } from '../../../providers/traefik/view/view.ts'
import { systemClock } from '../../../runtime/clock.ts'

type Collaborators = ConstructorParameters<typeof TraefikView>[1]

/** A view that holds nothing back. */
export function viewOf(
  catalog: Collaborators['catalog'],
  render: RenderOptions = { entryPoints: [] },
  more: Partial<Collaborators> = {},
): TraefikView {
  return new TraefikView(
    { render, guard: { percent: 100, holdMs: 0 }, settleMs: 0 },
    { catalog, log: pino({ level: 'silent' }), clock: systemClock, ...more },
  )
}

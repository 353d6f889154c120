/* `constellation what-if` about the floating address, which the simulated world lacks. */

import { equal, ok } from 'node:assert/strict'
import type { Consequence } from '../../../agent/contract/consequence.ts'
import type { WhatIfAnswer } from '../../../agent/features/what-if/answers.ts'
import type { Host } from '../../real/hosts/host.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'

export const NEXT_HOLDER: Scene<ProjectSite> = {
  what: 'after a power cut, the floating address goes where what-if has said',
  async play(site) {
    const { lab } = site
    lab.visitor.rest(true)
    const holder = await lab.holder()
    const { consequences } = await whatIf(lab.others(holder)[0], holder.name)
    const { outcome, to = [] } = consequences.find(({ kind }) => kind === 'address') ?? {}
    equal(outcome, 'moves')
    await holder.cutPower()
    await eventually(`one of ${to} has the address`, async () => ok(to.includes((await lab.holder()).name)))
    await site.mend()
  },
}

/** Types `what-if` on a host, and returns its exit code and its forecast. */
export async function whatIf(
  host: Host,
  target: string,
): Promise<{ code: number; consequences: Consequence[] }> {
  const { code, out, err } = await host.run(`constellation what-if ${target} --json`)
  ok(out !== '', err)
  return {
    code,
    consequences: (JSON.parse(out) as WhatIfAnswer).scenarios.flatMap(({ consequences }) => consequences),
  }
}

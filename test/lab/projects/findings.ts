import type { Finding } from '../../../agent/findings/finding.ts'
import { api } from '../contenders/constellation.ts'
import { eventually } from '../scenes.ts'
import type { ProjectSite } from './site.ts'

/** Waits until the first host has such a finding, and tells it. */
export async function told(site: ProjectSite, code: string): Promise<Finding> {
  const found = await eventually(`${code} is found`, async () => {
    const { findings: all } = await api<{ findings: Finding[] }>(site.lab.hosts[0], 'findings')
    const found = all.find((each) => each.code === code)
    if (found === undefined) throw new Error(JSON.stringify(all) + (await site.report()))
    return found
  })
  site.options.tell(`${found.seen}. ${found.remedy}`)
  return found
}

export function must(holds: boolean, otherwise: string): void {
  if (!holds) throw new Error(otherwise)
}

/* A site with two copies under the eyes of the visitor, for scenes that count what updates and faults cost. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { SITE } from '../lab.ts'
import { nowMs, type Outage } from '../machines/visitor.ts'
import type { ProjectSite } from './site.ts'

/** The labels that route the visitor to a container. */
export const ROUTE = { 'traefik.enable': 'true', 'traefik.http.routers.web.rule': `Host(\`${SITE}\`)` }

/** Deploys the project `shop` with two copies. Each `release` replaces its containers. Answers what the command has printed. */
export async function deployShop(site: ProjectSite, release: number, labels = {}): Promise<string> {
  const web = { image: 'nginx', environment: { RELEASE: release }, labels: { ...ROUTE, ...labels } }
  await site.write('shop', { 'compose.yaml': JSON.stringify({ services: { web } }) })
  return site.command('deploy ./shop --copies 2')
}

/** The host names of the containers that answer through the Traefik of a host. */
export async function answering(host: Host): Promise<Set<string>> {
  const { out } = await host.run(`curl -sf -m 1 -H 'Host: ${SITE}' 'http://${host.address}/[1-4]'`)
  return new Set(out.match(/(?<=^nginx in )\w+$/gm))
}

/** Waits until exactly two containers answer, and answers their host names. */
export function twoAnswering(host: Host): Promise<Set<string>> {
  const two = async () => {
    const names = await answering(host)
    return names.size === 2 ? names : sleep(200, null)
  }
  return until(two, { within: 90_000, why: 'two copies answer' })
}

/** Runs `update` so many times under the visitor, and sees that each replaces both containers. `failedPosts` counts apart. */
export async function countUpdates(
  { lab }: ProjectSite,
  times: number,
  update: (number: number) => Promise<unknown>,
): Promise<Outage & { readonly failedPosts: number; readonly eachMs: number }> {
  let before = await twoAnswering(lab.hosts[0])
  lab.visitor.rest(false)
  await lab.visitor.served(4000)
  const from = nowMs()
  for (let number = 1; number <= times; number++) {
    await update(number)
    const after = await twoAnswering(lab.hosts[0])
    if (!after.isDisjointFrom(before)) throw new Error(`update ${number} has left an old container`)
    before = after
  }
  const eachMs = (nowMs() - from) / times
  const outage = await lab.visitor.outageSince(from)
  return { ...outage, failedPosts: lab.visitor.failedPostsSince(from).length, eachMs }
}

/** Cuts the power of a host that runs one of two copies. Answers the milliseconds until a new copy answers through Traefik. */
export async function timeReplacement(site: ProjectSite, victim: Host): Promise<number> {
  const [witness] = site.lab.others(victim)
  const before = await twoAnswering(witness)
  // Each round meets another phase of the heartbeats.
  await sleep(Math.random() * 5000)
  const from = nowMs()
  await victim.cutPower()
  const isReplaced = async () => !(await answering(witness)).isSubsetOf(before) || sleep(200, false)
  await until(isReplaced, { within: 120_000, why: 'a new copy answers' })
  const tookMs = nowMs() - from
  await site.mend()
  return tookMs
}

/** Has `act` fail no request. One may time out on a busy machine; the scene of many updates counts those too. */
export async function unnoticed(site: ProjectSite, act: () => Promise<void>): Promise<void> {
  const { visitor } = site.lab
  visitor.rest(false)
  await visitor.served(2000)
  const from = nowMs()
  await act()
  const { asked, failed, results, spanMs } = await visitor.outageSince(from)
  visitor.rest(true)
  site.options.tell(
    `${failed} of ${asked} requests failed ${failed > 0 ? JSON.stringify({ ...results, spanMs: Math.round(spanMs) }) : ''}`,
  )
  if (failed !== (results.timeout ?? 0)) throw new Error('the visitor has got errors')
}

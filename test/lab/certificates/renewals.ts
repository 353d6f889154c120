/* Certificates of two minutes, and an accident for each renewal. */
import { readFileSync } from 'node:fs'
import { childrenOf, type Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { nowMs } from '../machines/visitor.ts'
import type { Scene } from '../scenes.ts'
import type { SecureSite } from './site.ts'

const LIFETIME_SECONDS = 120
/** Half of the lifetime, less what the CA's and the cluster's rounding may take. */
const APART_MS_MIN = 45_000

/** What befalls the holder of the lease, at the moment when pebble logs a line. Without `at`, between two orders. */
interface Accident {
  readonly what: string
  readonly at?: RegExp
  readonly strike: 'kill' | 'cable'
}

const ACCIDENTS: readonly Accident[] = [
  { what: 'kill -9 when the order is made', at: /Added order/, strike: 'kill' },
  { what: 'kill -9 when the certificate is asked for', at: /POST \/finalize-order/, strike: 'kill' },
  { what: 'cable pulled during the validation', at: /POST \/chalZ/, strike: 'cable' },
  { what: 'kill -9 during the validation', at: /POST \/chalZ/, strike: 'kill' },
  { what: 'cable pulled when the certificate is issued', at: /Issued certificate/, strike: 'cable' },
  { what: 'kill -9 when the certificate is fetched', at: /POST \/certZ/, strike: 'kill' },
  { what: 'kill -9 between two orders', strike: 'kill' },
  { what: 'cable pulled when the order is made', at: /Added order/, strike: 'cable' },
  { what: 'kill -9 when the challenge is fetched', at: /POST \/authZ/, strike: 'kill' },
  { what: 'kill -9 when the certificate is issued', at: /Issued certificate/, strike: 'kill' },
]

export const RENEWALS: Scene<SecureSite> = {
  what: 'two-minute certificates are renewed while holders die: no failed verification, no surplus certificate',
  async play(site) {
    const { renewals, tell } = site.options
    // Another directory has every name ordered anew.
    await site.useCa(LIFETIME_SECONDS)
    await renewed(site, 0)
    const from = nowMs()
    for (let number = 1; number <= renewals; number++) {
      const accident = ACCIDENTS[(number - 1) % ACCIDENTS.length] as Accident
      const holder = await site.orderer()
      await befall(site, holder, accident)
      await renewed(site, number)
      tell(`renewal ${number}: ${holder.name}: ${accident.what}`)
      await holder.plugCable()
      await site.served()
    }
    const { issued, orders } = site.ca
    await until(
      () =>
        issued.every(({ serial }) =>
          site.names.some((name) => metOf(site, name).some((each) => each.serial === serial)),
        ),
      {
        why: () => ['the visitor has met every certificate that was issued', site.report()],
      },
    )
    tell(`${site.summary(from)}; ${orders} orders, ${issued.length} certificates`)
    for (const name of site.names) judge(site, name)
  },
}

/** The certificates of the present CA that the visitor has met for a name: when they were issued, and when first met. */
function metOf({ ca, verifier }: SecureSite, name: string) {
  const visits = verifier.since(ca.lines[0]?.at ?? 0).filter((each) => each.name === name && each.serial)
  const first = new Map(visits.reverse().map(({ serial, at }) => [BigInt(`0x${serial}`), at]))
  return ca.issued.flatMap(({ serial, at }) => {
    const metAt = first.get(serial)
    return metAt === undefined ? [] : [{ serial, issuedAt: at, metAt }]
  })
}

/** Waits until each name has had its first certificate and this many renewals. */
async function renewed(site: SecureSite, count: number): Promise<void> {
  await until(() => site.names.every((name) => metOf(site, name).length > count), {
    within: LIFETIME_SECONDS * 1000,
    why: () => [`each name has been renewed ${count} times`, site.report()],
  })
}

/** @throws Error if a certificate was issued before the one before it was due */
function judge(site: SecureSite, name: string): void {
  const all = metOf(site, name)
  const renewals = all.slice(1).map(({ issuedAt, metAt }, i) => {
    const before = all[i]?.issuedAt ?? 0
    return { afterMs: issuedAt - before, leftMs: before + LIFETIME_SECONDS * 1000 - metAt }
  })
  const early = renewals.filter(({ afterMs }) => afterMs < APART_MS_MIN)
  if (early.length > 0) throw new Error(`${name}: ${early.length} certificates were issued before their time`)
  const left = renewals.map(({ leftMs }) => Math.round(leftMs / 1000)).join(', ')
  site.options.tell(`${name}: seconds that the old certificate had left: ${left}`)
}

async function befall({ ca }: SecureSite, holder: Host, { at, strike }: Accident): Promise<void> {
  // The process is looked up before, because a step of an order takes only milliseconds.
  const agent = childrenOf(holder.pid ?? 0).find((pid) =>
    readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('constellation\0agent'),
  )
  if (agent === undefined) throw new Error(`${holder.name} runs no agent`)
  let struck: Promise<unknown> | undefined
  const act = () => {
    // A cable takes longer to pull than an order to end, so the agent stands still until then.
    process.kill(agent, strike === 'kill' ? 'SIGKILL' : 'SIGSTOP')
    struck =
      strike === 'kill' ? Promise.resolve() : holder.pullCable().then(() => process.kill(agent, 'SIGCONT'))
  }
  if (at === undefined) act()
  else ca.onLine = (line) => struck === undefined && at.test(line) && act()
  await until(() => struck !== undefined, { within: LIFETIME_SECONDS * 1000, why: `pebble logs ${at}` })
  await struck
}

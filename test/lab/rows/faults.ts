/* Mistakes and disasters. The visitor may fail in some, but then `constellation status` has to name the cause. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import type { Contender, Found } from '../contender.ts'
import { api } from '../contenders/constellation.ts'
import { SITE } from '../lab.ts'
import { cost, FEW_FAIL, type Row, type Target, timed } from '../row.ts'

const TRAEFIK = 'constellation-traefik'
const TRAEFIK_FILE = '/etc/constellation/traefik/traefik.yml'
const NO_ROUTES = ['traefik-not-fetching']
const NO_QUORUM = ['no-quorum']

/** These rows throw if that does not happen. */
const reaches = (text: string): Target => ({ text, isMet: () => true })
const served = (text: string): Target => ({ ...FEW_FAIL, text })
const isOurs = ({ access }: Contender): boolean => access !== undefined

const SCENARIOS: readonly Row[] = [
  {
    name: 'wrong-token',
    what: "the holder's Traefik gets a wrong token",
    target: served('the address leaves; status names it'),
    causes: ['traefik-refused'],
    isFor: ({ access }) => access === 'on',
    short: 'access',
    isTimed: true,
    play: spoilHolder('s/Bearer [^"]*/Bearer 00000000-0000-4000-8000-000000000000/', ['traefik-refused']),
  },
  {
    name: 'no-routes',
    what: "the holder's Traefik polls a wrong port",
    target: served('the address leaves; status names it'),
    causes: NO_ROUTES,
    isFor: ({ access }) => access === 'on',
    play: spoilHolder('s/:8500/:8599/', NO_ROUTES),
  },
  {
    name: 'new-address',
    what: 'another host reboots into a new IP address',
    target: served('it returns by itself; at most 3 failed'),
    short: 'constellation',
    async play(lab) {
      const [host] = lab.others(await lab.holder())
      let returnMs = Number.NaN
      const figures = await cost(lab, async () => {
        await host.powerOff()
        await host.boot(host.address.replace(/\d+$/, (last) => String((Number(last) + 10) % 40)))
        returnMs = await timed(() => lab.whole())
      })
      return { ...figures, returnMs }
    },
  },
  {
    name: 'boot-alone',
    what: 'a power cut, and one host boots alone',
    target: reaches('it serves its own copy; status names it'),
    causes: NO_QUORUM,
    short: 'access',
    async play(lab, { explanations }) {
      const [, host] = lab.hosts
      await Promise.all(lab.hosts.map((each) => each.cutPower()))
      await host.boot()
      const answerMs = await timed(() =>
        until(() => host.must(`curl -sf -m 2 -H 'Host: ${SITE}' http://${host.address}/`), {
          within: 90_000,
          why: `${host.name} serves its own copy`,
        }),
      )
      await explanations.next()
      await Promise.all(lab.others(host).map((other) => other.boot()))
      return { answerMs, returnMs: await timed(() => lab.visitor.served(500)) }
    },
  },
  {
    name: 'no-quorum',
    what: 'the cables of both other hosts',
    target: reaches('status names it'),
    causes: NO_QUORUM,
    isFor: ({ access }) => access === 'on',
    async play(lab, { explanations }) {
      for (const host of lab.others(await lab.holder())) await host.pullCable()
      await explanations.next()
      return { returnMs: await timed(() => lab.mend()) }
    },
  },
]

export const FAULTS: readonly Row[] = SCENARIOS.map((row) => ({ isOnce: true, isFor: isOurs, ...row }))

/** Leaves the holder's Traefik without routes. Its host must lose the address, and must not keep it after `leases move`. */
function spoilHolder(sed: string, codes: readonly string[]): Row['play'] {
  return async (lab) => {
    const host = await lab.holder()
    const [witness] = lab.others(host)
    await using undo = new AsyncDisposableStack()
    let namedMs = Number.NaN
    const figures = await cost(lab, async () => {
      undo.use(await editTraefik(host, sed))
      namedMs = await timed(() => named(witness, codes, host))
      await lab.visitor.served(1000)
      await witness.run(`constellation leases move lb_leader ${host.name}`)
      await lab.visitor.served(3000)
    })
    if ((await lab.holder()) === host) throw new Error(`${host.name} has the address, but no routes`)
    return { ...figures, namedMs }
  }
}

/** Edits the static configuration of a Traefik and restarts it. Disposal takes that back. */
async function editTraefik(host: Host, sed: string): Promise<AsyncDisposable> {
  // The file is written in place, because the container may have mounted just that file.
  const restartWith = async (edit: string): Promise<void> => {
    await host.must(`${edit} >${TRAEFIK_FILE}; docker restart ${TRAEFIK}`)
  }
  await restartWith(`cp ${TRAEFIK_FILE} /root/sound.yml; sed '${sed}' /root/sound.yml`)
  await host.must(`! cmp -s ${TRAEFIK_FILE} /root/sound.yml`)
  return { [Symbol.asyncDispose]: () => restartWith('cat /root/sound.yml') }
}

/** Waits until the agent on a host has one of these findings, if given about that other host. */
export async function named(on: Host, codes: readonly string[], about?: Host): Promise<void> {
  let found: Found[] = []
  const isNamed = async (): Promise<boolean> => {
    found = (await api<{ findings: Found[] }>(on, 'findings')).findings
    if (found.some(({ code, node }) => codes.includes(code) && (about === undefined || node === about.name)))
      return true
    return sleep(250, false)
  }
  await until(isNamed, { within: 90_000, why: () => [`${on.name} finds ${codes.join(' or ')}`, found] })
}

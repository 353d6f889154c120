/* What happens to every site now and then. All contenders play these rows. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { COMPOSE_FILE, type Lab } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import {
  cost,
  FEW_FAIL,
  type Figures,
  figure,
  KIND,
  NONE_FAILS,
  type Round,
  type Row,
  type Target,
} from '../row.ts'

const COMPOSE = `docker compose -f ${COMPOSE_FILE}`
/** Compose replaces a container for a new image in just this way. */
const NEW_VERSION = `${COMPOSE} up -d --force-recreate`
const APP_PORT = 8080
const ASK_MS = 250
/** keepalived takes over after three missed advertisements of 1 s, and 156/256 s more at its default priority. */
const VRRP_DOWN_MS = 3609
const VRRP_EVERY_MS = 1000

const BEFORE_KEEPALIVED: Target = {
  text: "two thirds of keepalived's time, and less than its time in each round",
  isMet: (ours, peer) =>
    ['silenceMs', 'spanMs'].every((name) => figure(ours, name) <= (2 / 3) * (peer?.[name] ?? VRRP_DOWN_MS)),
  isRoundMet: (ours, peer) => figure(ours, 'silenceMs') < (peer?.silenceMs ?? VRRP_DOWN_MS - VRRP_EVERY_MS),
  isSane: (ours, peer) => FEW_FAIL.isSane(ours) && figure(ours, 'failed') <= (peer?.failed ?? Infinity),
}
const HOST_GONE = ['host-failed', 'host-suspect', 'voter-silent']

export const EVENTS: readonly Row[] = [
  {
    name: 'route',
    what: 'a registered route answers through Traefik',
    target: { ...NONE_FAILS, text: 'under 0.5 s', isMet: (ours) => figure(ours, 'answerMs') < 500 },
    isTimed: true,
    short: 'access',
    play: newRoute,
  },
  {
    name: 'stop',
    what: '`docker stop` of a copy',
    target: NONE_FAILS,
    short: 'access',
    play: onOther(async (lab, host) => {
      await host.must(`docker stop $(${COMPOSE} ps -q)`)
      await lab.visitor.served(2000)
      await host.must(`${COMPOSE} start`)
    }),
  },
  {
    name: 'version',
    what: 'a new version on another host',
    target: NONE_FAILS,
    play: onOther((_, host) => host.must(NEW_VERSION)),
  },
  {
    name: 'version-all',
    what: 'a new version on all hosts in a row',
    target: NONE_FAILS,
    short: 'constellation',
    play: (lab) =>
      cost(lab, async () => {
        for (const host of lab.hosts) await host.must(NEW_VERSION)
        await lab.whole()
      }),
  },
  {
    name: 'dockerd',
    what: 'dockerd restarts on another host',
    target: NONE_FAILS,
    short: 'constellation',
    play: onOther((_, host) => host.must('systemctl restart docker')),
  },
  {
    name: 'agent',
    what: 'the agent of the address holder restarts',
    target: NONE_FAILS,
    isTimed: true,
    short: 'tunnels',
    async play(lab) {
      const holder = await lab.holder()
      return cost(lab, async () => {
        await holder.must(`systemctl restart ${lab.contender.unit}`)
        await lab.whole()
      })
    },
  },
  {
    name: 'agent-other',
    what: 'the agent of another host restarts',
    target: NONE_FAILS,
    short: 'tunnels',
    play: onOther((lab, host) => host.must(`systemctl restart ${lab.contender.unit}`)),
  },
  {
    name: 'cable',
    what: 'cable of another host',
    target: FEW_FAIL,
    causes: HOST_GONE,
    short: 'access',
    play: cable({ holds: false, leads: false }),
  },
  {
    name: 'cable-leader',
    what: 'cable of another host, which leads Raft',
    target: FEW_FAIL,
    causes: HOST_GONE,
    short: 'tunnels',
    play: cable({ holds: false, leads: true }),
  },
  {
    name: 'cable-holder',
    what: 'cable of the address holder',
    target: BEFORE_KEEPALIVED,
    causes: HOST_GONE,
    short: 'constellation',
    play: cable({ holds: true, leads: false }),
  },
]

/** A host without the address. The two take turns. */
async function otherHost(lab: Lab, { number }: Round): Promise<Host> {
  const [first, second] = lab.others(await lab.holder())
  return number % 2 === 0 ? first : second
}

/** Does something to a host without the address, and counts until all is whole again. */
function onOther(act: (lab: Lab, host: Host) => Promise<unknown>): Row['play'] {
  return async (lab, round) => {
    const host = await otherHost(lab, round)
    return cost(lab, async () => {
      await act(lab, host)
      await lab.whole()
    })
  }
}

/** From the start of the registration on another host to the first answer at the floating address. */
async function newRoute(lab: Lab, round: Round): Promise<Figures> {
  const host = await otherHost(lab, round)
  const name = `route${Math.round(nowMs())}`
  let answerMs = Number.NaN
  const { failed = 0, errors = 0 } = await cost(lab, async () => {
    const from = nowMs()
    const [at] = await Promise.all([
      lab.visitor.firstAnswerFor(`${name}.example.com`),
      host.must(lab.contender.register(name, APP_PORT)),
    ])
    answerMs = at - from
  })
  await lab.contender.deregister(lab, host, name)
  return { answerMs, failed, errors }
}

/** Pulls a cable until the host is declared dead and the visitor is served. What its return costs is counted apart. */
function cable({ holds, leads }: { holds: boolean; leads: boolean }): Row['play'] {
  return async (lab, round) => {
    const pick = async (): Promise<Host> => {
      const holder = await lab.holder()
      const host = holds ? holder : await otherHost(lab, round)
      const [first, second] = lab.others(host)
      // The holder would hand the lead back, so the other host is asked first.
      if (leads) await lab.leadFrom(host)
      else if (first === holder) await lab.leadFrom(second, first)
      else await lab.leadFrom(first, second)
      // An election may have moved the address.
      return (await lab.holder()) === holder ? host : pick()
    }
    const host = await pick()
    const [witness] = lab.others(host)
    const out = await cost(lab, async () => {
      await host.pullCable()
      await until(() => sleep(ASK_MS).then(() => lab.contender.isGone?.(witness, host) ?? true), {
        within: 90_000,
        why: `${host.name} is declared dead`,
      })
      await lab.visitor.served(2000, 120_000)
    })
    const back = await cost(lab, async () => {
      await host.plugCable()
      await lab.whole()
    })
    const kinds = Object.entries(back).filter(([name]) => name.startsWith(KIND))
    const onReturn = [['failed', figure(back, 'failed')], ...kinds].map(([name, count]) => [
      `${name} on its return`,
      count,
    ])
    return { ...out, ...Object.fromEntries(onReturn) }
  }
}

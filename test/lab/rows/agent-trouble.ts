/* Trouble of the agent, while the application and its host are well. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { api } from '../contenders/constellation.ts'
import { COMPOSE_FILE, type Lab } from '../lab.ts'
import { cost, figure, NONE_FAILS, type Row } from '../row.ts'

const COMPOSE = `docker compose -f ${COMPOSE_FILE}`
/** Longer than the 20 s for which any last copy outlasts its agent. */
const AWAY_MS = 30_000

export const AGENT_TROUBLE: readonly Row[] = [
  {
    name: 'kill-holder',
    what: "`kill -9` of the address holder's agent",
    target: {
      text: 'at most 10 failed',
      isMet: (ours) => figure(ours, 'failed') <= 10,
      // An address that stays for its lifetime without the agent costs 28 or more.
      isSane: (ours) => figure(ours, 'errors') < 28,
    },
    isFor: ({ access }) => access !== undefined,
    isTimed: true,
    short: 'tunnels',
    async play(lab) {
      const holder = await lab.holder()
      return cost(lab, () => killAgent(holder).then(() => lab.whole()))
    },
  },
  {
    ...withOnlyCopy('other', killAgent),
    name: 'kill-only',
    what: '`kill -9` of the agent beside the only copy',
    short: 'constellation',
  },
  {
    ...withOnlyCopy('holder', killAgent),
    name: 'kill-only-holder',
    what: 'the same on the address holder',
    isTimed: true,
  },
  {
    ...withOnlyCopy('other', async (host) => {
      await host.must('systemctl kill -s KILL constellation; systemctl stop constellation')
      await sleep(AWAY_MS)
      await host.must('systemctl start constellation')
    }),
    name: 'kill-only-long',
    what: `the same, and the agent stays down for ${AWAY_MS / 1000} s`,
    isOnce: true,
  },
  {
    ...withOnlyCopy('other', async (host) => {
      const said = await host.must('constellation reboot --pause 2s -- systemctl restart constellation 2>&1')
      if (!/^warning: "web-admin" has no other running copy.*^draining:/ms.test(said))
        throw new Error(`reboot does not warn first:\n${said}`)
    }),
    name: 'reboot-only',
    what: '`constellation reboot` while the only copy runs',
    short: 'constellation',
  },
]

/** Kills the agent of a host, and waits until systemd has started the next one. */
export async function killAgent(host: Host): Promise<void> {
  const mainPid = 'systemctl show -P MainPID constellation'
  const pid = await host.must(mainPid)
  await host.must(`kill -9 ${pid}`)
  await until(
    async () => {
      await sleep(500)
      await api(host, 'status')
      return (await host.must(`systemctl is-active -q constellation; ${mainPid}`)) !== pid
    },
    { within: 90_000, why: `the agent of ${host.name} runs again` },
  )
}

/** Removes the copies of two hosts, and counts what `act` on the third costs. A tunnel ends with its agent, so the port must be published. */
function withOnlyCopy(
  where: 'holder' | 'other',
  act: (host: Host) => Promise<unknown>,
): Pick<Row, 'target' | 'isFor' | 'play'> {
  return {
    target: NONE_FAILS,
    isFor: ({ access, name }) => access !== undefined && name !== 'tunnels',
    async play(lab: Lab, { number }) {
      const holder = await lab.holder()
      const host = where === 'holder' ? holder : lab.others(holder)[number % 2 === 0 ? 0 : 1]
      const onOthers = (verb: string) =>
        Promise.all(lab.others(host).map((each) => each.must(`${COMPOSE} ${verb}`)))
      try {
        await onOthers('down')
        await lab.visitor.served(2000)
        return await cost(lab, () => act(host).then(() => lab.visitor.served(3000)))
      } finally {
        await onOthers('up -d')
      }
    },
  }
}

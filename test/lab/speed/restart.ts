/* What a visitor of an unpublished port loses while the agent of the site's own host is away. */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import type { ProjectSite } from '../projects/site.ts'
import { killAgent } from '../rows/agent-trouble.ts'
import { eventually, type Scene } from '../scenes.ts'
import { deploy } from '../split/busybox.ts'

const STALL_MS = 5000
const FAULTS: Readonly<Record<string, (host: Host) => Promise<unknown>>> = {
  'a restart': (host) => host.must('systemctl restart constellation'),
  'kill -9': killAgent,
  async SIGSTOP(host) {
    await host.must('systemctl kill -s STOP constellation')
    await sleep(STALL_MS)
    await host.must('systemctl kill -s CONT constellation')
  },
}

export const RESTART: Scene<ProjectSite> = {
  what: 'no request for an unpublished port fails while the agent of its host restarts, crashes or stalls',
  async play(site) {
    for (const host of site.lab.hosts) {
      const name = `site-${host.name}`
      await deploy(
        site,
        name,
        { services: { web: { image: 'nginx' } } },
        `--on ${host.name} --domain ${name}.test=web:80`,
      )
      for (let round = 0; round < site.options.rounds; round++)
        for (const [fault, cause] of Object.entries(FAULTS)) {
          await eventually('Traefik has a direct route', () => requireDirect(host, name))
          const statuses = await whileAsking(host, `${name}.test`, () =>
            cause(host).then(() => site.voters()),
          )
          const failed = statuses.filter((status) => status !== '200')
          site.options.tell(
            `${fault} on ${host.name}: ${failed.length} of ${statuses.length} requests failed`,
          )
          if (failed.length > 0)
            throw new Error(`${fault} on ${host.name} has cost requests: ${failed.join()}`)
        }
    }
  },
}

/** Makes a request, and demands that Traefik then has an idle connection to a container, which only a direct route gives it. */
async function requireDirect(host: Host, name: string): Promise<void> {
  await host.must(`curl -fsS -o /dev/null -H 'Host: ${name}.test' http://127.0.0.1/
    ss -Htnp state established dport = :80 | grep traefik | grep -qv 127.0.0.1`)
}

/** Asks the Traefik of a host about twenty times a second during some work, and returns the statuses. */
async function whileAsking(host: Host, domain: string, work: () => Promise<unknown>): Promise<string[]> {
  await host.must('touch /run/asking')
  const asked = host.must(`while [ -e /run/asking ]; do
    curl -s -m 3 -o /dev/null -w '%{http_code}\\n' -H 'Host: ${domain}' http://127.0.0.1/ || :; sleep 0.04; done`)
  await work().finally(() => host.must('rm /run/asking'))
  return (await asked).trim().split('\n')
}

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Host } from '../../real/hosts/host.ts'
import { safety } from '../../safety.ts'
import { ask } from './site.ts'

const WRITER = readFileSync(join(import.meta.dirname, 'writer.py'), 'utf8')

/** Writes through every host while `work` restarts all agents, and checks what that has cost. Answers the hosts in the order of their restarts. */
export async function restartsUnderLoad(
  t: Test,
  hosts: readonly Host[],
  work: () => Promise<unknown>,
): Promise<readonly string[]> {
  const start =
    'cat >/root/writer.py; systemd-run --unit writer -p StandardOutput=truncate:/root/writes python3 /root/writer.py'
  await Promise.all(hosts.map((host) => host.must(start, WRITER)))
  const startUs = Number(process.hrtime.bigint() / 1000n)
  await work()
  const turns = (await Promise.all(hosts.map(turnOf))).sort((a, b) => a.stopUs - b.stopUs)
  const times = [startUs, ...turns.flatMap(({ stopUs, backUs }) => [stopUs, backUs])]
  t.same(
    times,
    times.toSorted((a, b) => a - b),
    safety('each agent has restarted, and was back before the next one stopped'),
  )
  for (const [i, { host, stopUs, writes }] of turns.entries()) {
    const endUs = turns[i + 1]?.stopUs ?? Number.POSITIVE_INFINITY
    const stored = new Set(JSON.parse(await ask(host, `/v1/kv/load/${host.name}/?keys`)))
    const acknowledged = writes.filter(({ status }) => status === '200')
    t.ok(
      acknowledged.some(({ atUs }) => atUs < stopUs) && acknowledged.some(({ atUs }) => atUs > stopUs),
      `${host.name} wrote before and after`,
    )
    t.same(
      acknowledged.filter(({ key }) => !stored.has(key)),
      [],
      safety('no acknowledged write is lost'),
    )
    const failed = writes.filter(({ status, atUs }) => status !== '200' && (atUs < stopUs || atUs > endUs))
    t.same(failed, [], `${host.name} could write during the turns of all others`)
  }
  return turns.map(({ host }) => host.name)
}

async function turnOf(host: Host) {
  const at = async (event: string) =>
    Number(await host.must(`systemctl show --value -p ${event}TimestampMonotonic constellation`))
  const writes = (await host.must('systemctl stop writer; cat /root/writes')).split('\n').map((line) => {
    const [key, status, atUs] = line.split(' ')
    return { key, status, atUs: Number(atUs) }
  })
  return { host, stopUs: await at('ActiveExit'), backUs: await at('ActiveEnter'), writes }
}

import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { until } from '../../until.ts'
import type { Host } from '../broken-setups/lab.ts'

export const FILE = '/etc/constellation/constellation.yaml'
/** A dozen agents may start at once, on cores that other tests use too. */
const PATIENCE_MS = 120_000

/** Makes a cluster of voters with `init` and `join`. `settings` gives further lines of each file. */
export async function cluster(
  [first, ...others]: readonly [Host, ...Host[]],
  settings: (host: Host) => string = () => '',
): Promise<void> {
  const prepare = async (host: Host, command: string): Promise<void> => {
    host.etc('constellation/constellation.yaml', `data_dir: ${host.dataDir}\n${settings(host)}\n`)
    await host.must(`constellation ${command} --node ${host.name}`)
    host.launch()
    await prints(host, 'curl -fsS 127.0.0.1:8500/readyz && echo answered', /answered/)
  }
  await prepare(first, 'init')
  const { token } = JSON.parse(await first.output('constellation invite --uses 3 --json'))
  await Promise.all(others.map((host) => prepare(host, `join ${token}`)))
}

/** Gives the host another address in place of all it has, as a DHCP client does. */
export function renumber(host: Host, ip: string): Promise<void> {
  return host.must(`ip -4 address flush dev eth0; ip address add ${ip}/24 dev eth0`)
}

/** What the API of the host answers at a path. */
export async function ask<T>(host: Host, path: string): Promise<T> {
  return JSON.parse(await host.output(`curl -fsS '127.0.0.1:8500/${path}'`))
}

/** Waits until each host lists just these members as alive, at these addresses, and can write. */
export async function together(places: readonly (readonly [Host, string])[]): Promise<void> {
  const expected = places.map(([{ name }, ip]) => `${name} ${ip}:7946`)
  for (const [host] of places) {
    let seen: readonly string[] = []
    const isRight = async (): Promise<boolean> => {
      const nodes = await ask<Record<string, string>[]>(host, 'api/v1/nodes')
      seen = nodes.flatMap(({ name, address, status }) => (status === 'alive' ? `${name} ${address}` : []))
      return isDeepStrictEqual(seen, expected)
    }
    await until(isRight, {
      within: PATIENCE_MS,
      why: () => [`${host.name} lists`, expected, 'but has', seen],
    })
    await prints(host, 'curl -fsS -m 5 -X PUT -d 1 127.0.0.1:8500/v1/kv/written', /true/)
  }
}

/** Waits until a command prints this, and answers all that it printed. */
export function prints(host: Host, command: string, pattern: RegExp): Promise<string> {
  let text = ''
  return until(
    async () => {
      const { out, err } = await host.run(command)
      text = out + err
      return pattern.test(text) && text
    },
    { within: PATIENCE_MS, why: () => `"${command}" on ${host.name} prints ${pattern}, but:\n${text}` },
  )
}

/** Waits until the agent of the host has logged this. */
export async function logs({ name }: Host, pattern: RegExp): Promise<void> {
  await until(() => pattern.test(readFileSync(`/srv/${name}.log`, 'utf8')), {
    within: PATIENCE_MS,
    why: `${name} logs ${pattern}`,
  })
}

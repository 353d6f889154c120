/* What the operator of a cluster reads, types and breaks. */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Finding } from '../../agent/findings/finding.ts'
import { until } from '../until.ts'
import { type Server, whole } from './cluster.ts'

const CONFIGURATION = '/etc/constellation/constellation.yaml'
const PATIENCE_MS = 180_000

/** The ways in which a host drops out of the cluster until `mend`. */
export const FAULTS = {
  'a power cut': ({ host }) => host.powerOff(),
  'a pulled cable': ({ host }) => host.world.network.cut([host]),
  'a frozen agent': ({ agent }) => agent.process?.kill('SIGSTOP'),
  'an agent that stays dead': (server) => {
    server.agent.process?.kill('SIGKILL')
    return systemctl(server, 'stop')
  },
} satisfies Record<string, (server: Server) => unknown>

/** Gives all hosts their power, their cable and their agent back, and waits until the cluster is whole. */
export async function mend(servers: readonly Server[]): Promise<void> {
  servers[0]?.host.world.network.heal()
  for (const { host, agent } of servers) {
    if (!host.isOn) host.boot()
    agent.process?.kill('SIGCONT')
    agent.launch()
  }
  await whole(servers)
}

/** Starts, stops or restarts a unit. */
export async function systemctl({ host }: Server, verb: string, unit = 'constellation'): Promise<void> {
  await host.must(['systemctl', verb, unit])
}

/** Replaces a line of the configuration file, and restarts the agent. */
export async function configure(server: Server, line: RegExp, text: string): Promise<void> {
  server.host.writeFile(CONFIGURATION, server.host.readFile(CONFIGURATION).replace(line, text))
  await systemctl(server, 'restart')
}

/** Makes a host the leader of Raft, and gives it the scheduler. */
export async function crown(server: Server): Promise<void> {
  await until(async () => {
    const leases = await server.api<{ name: string; heldBySelf: boolean }[]>('leases')
    if ((await server.api<{ leader: string }>('status')).leader !== server.name)
      await server.run(`raft transfer ${server.name}`)
    else if (leases.some(({ name, heldBySelf }) => name === 'projects' && heldBySelf)) return true
    else await server.run(`leases move projects ${server.name}`)
    return false
  })
}

/** Runs a command, and returns all its output in one line that ends like `exit 1`. */
export async function said(server: Server, ...command: Parameters<Server['run']>): Promise<string> {
  const { code, out, err } = await server.run(...command)
  return `${err} ${out} exit ${code}`.replace(/\s+/g, ' ').trim()
}

/** Starts a command that goes on for a while. `printed` returns all its output so far, and `ended` resolves with its exit code. */
export function begin({ host }: Server, words: string) {
  host.world.note(host.name, `$ constellation ${words} &`)
  const process = host.spawn(['constellation', ...words.split(' ')], { cwd: '/root' })
  let printed = ''
  for (const stream of [process.stdout, process.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      printed += text
      host.world.note(host.name, text)
    })
  process.stdin.end()
  return {
    process,
    printed: () => printed,
    prints: (pattern: RegExp) =>
      until(() => pattern.test(printed), { why: () => [String(pattern), printed] }),
    ended: async () => (await process.ended()).code,
  }
}

/** Repeats a command until its output has all these patterns, and returns that output. */
export function shows(server: Server, words: string, ...patterns: readonly RegExp[]): Promise<string> {
  const look = async (): Promise<string | null> => {
    const text = await said(server, words)
    return patterns.every((pattern) => pattern.test(text)) ? text : sleep(2000, null)
  }
  return until(look, { within: PATIENCE_MS, why: `"${words}" on ${server.name} shows ${patterns}` })
}

/** Returns the findings that a host has now. */
export async function findingsOn(server: Server): Promise<Finding[]> {
  return (await server.api<{ findings: Finding[] }>('findings')).findings
}

/** Waits until a host has a finding with this code, and perhaps with these words. */
export function told(server: Server, code: string, words = /(?:)/): Promise<Finding> {
  const look = async () =>
    (await findingsOn(server)).find((each) => each.code === code && words.test(each.seen))
  return until(look, { within: PATIENCE_MS, why: () => [`the user is told of ${code}`, findingsOn(server)] })
}

/** Waits until a host has no finding about a project. */
export async function untroubled(server: Server): Promise<void> {
  const look = async () => !(await findingsOn(server)).some(({ code }) => /^(project|compose)-/.test(code))
  await until(look, { within: PATIENCE_MS, why: () => findingsOn(server) })
}

/** Returns the commands that a text names in backticks, each without `sudo constellation`. */
export function commandsIn(text: string): string[] {
  return text.match(/(?<=`(?:sudo )?constellation )[^`]+/g) ?? []
}

/** Runs a command on a terminal, and types the next answer at each question. Returns its exit code and the screen. */
export async function onTerminal(
  { host }: Server,
  words: string,
  answers: string[],
): Promise<[number | null, string]> {
  const process = host.spawn(['constellation', ...words.split(' ')])
  let screen = ''
  Object.assign(process.stdin, { isTTY: true, setRawMode: () => process.stdin })
  for (const stream of [process.stdout, process.stderr])
    Object.assign(stream, { isTTY: true }).on('data', (text) => {
      screen += text
      if (/It is not shown|\[y\/n\]|Type ".*" to go ahead/i.test(text))
        process.after(1, () => process.stdin.write(`${answers.shift()}\n`))
    })
  return [(await process.ended()).code, screen]
}

import { execFile } from 'node:child_process'
import { dirname, join } from 'node:path'
import { runInProcess } from '../../agent/cli/run.ts'
import type { AgentProcess } from '../agent-process.ts'

/** Runs a command through the unix socket of an agent, and answers what it printed. @throws Error if it fails */
export async function administer(agent: AgentProcess, ...args: string[]): Promise<string> {
  const env = { CONSUL_HTTP_ADDR: `unix://${agent.dataDir}.sock` }
  const { code, out, err } = await runInProcess(args, { env })
  if (code !== 0) throw new Error(`${args.join(' ')}: ${err}${out}`)
  return out + err
}

/** The file with the root that clients of an agent trust. */
export function rootFile(agent: AgentProcess): string {
  return join(dirname(agent.dataDir), 'root.pem')
}

/** Has curl ask an agent over HTTPS. The status is 0 if no answer came. */
export function curl(
  agent: AgentProcess,
  path: string,
  ...args: string[]
): Promise<{ status: number; text: string }> {
  const options = ['-s', '-m', '10', '--noproxy', '*', '--cacert', rootFile(agent), '-w', '%{http_code}']
  return new Promise((resolve) => {
    execFile('curl', [...options, ...args, `https://127.0.0.1:${agent.ports.http}${path}`], (_error, out) =>
      resolve({ status: Number(out.slice(-3)), text: out.slice(0, -3) }),
    )
  })
}

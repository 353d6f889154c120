import { join } from 'node:path'
import type { Test } from 'tap'
import type { AgentProcess } from '../agent-process.ts'
import { runCommand } from '../command.ts'
import { PYTHON } from './programs.ts'
import { CLIENT_MS_MAX, printed } from './roles.ts'

/** Drives the prepared queries of python-consul through one agent. */
export async function pythonQueries(
  t: Test,
  agent: AgentProcess,
  env: Readonly<Record<string, string>>,
): Promise<void> {
  const args = [join(import.meta.dirname, 'python-queries.py'), String(agent.ports.http)]
  t.strictSame(printed(await runCommand(PYTHON, args, { env, timeoutMs: CLIENT_MS_MAX })), {
    listed: ['py-'],
    ttl: '5s',
    explained: 'web',
    nearest: [agent.name],
    updated: true,
    service: 'other',
    deleted: true,
    gone: null,
  })
}

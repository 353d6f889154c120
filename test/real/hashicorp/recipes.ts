import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { onPath } from '../../../runtime/program.ts'
import { codeBlocks, page, section } from '../../docs/pages.ts'
import type { AgentProcess } from '../agent-process.ts'
import type { Cluster } from '../cluster.ts'
import { type Running, startCommand } from '../command.ts'
import { Operator } from '../tokens/operator.ts'

/** Why a program cannot be tried here; false if it can. */
export async function lacking(program: string): Promise<string | false> {
  return (await onPath(program)) === null && `there is no ${program} on the PATH`
}

function blocks(heading: string): readonly string[] {
  return codeBlocks(section(page('docs/reference/hashicorp.md'), `## ${heading}`)).map(({ code }) => code)
}

/** The configuration below a heading of the page, for a program that asks this agent. */
export function recipe(heading: string, agent: AgentProcess): string {
  return String(blocks(heading)[0]).replaceAll('127.0.0.1:8500', `127.0.0.1:${agent.ports.http}`)
}

/** Switches access control on, and makes a token with the policy below a heading of the page. */
export async function close(cluster: Cluster, heading: string) {
  const operator = new Operator(cluster.agents)
  await operator.turn('enable')
  return { operator, token: await operator.token([String(blocks(heading)[1])]) }
}

/** A new folder with one file. It is also the home of the program, which must not look for updates. */
export function home(cluster: Cluster, name: string, file: string, text: string) {
  const cwd = join(cluster.folder, name)
  mkdirSync(cwd)
  writeFileSync(join(cwd, file), text)
  return { cwd, env: { HOME: cwd, CHECKPOINT_DISABLE: '1' } }
}

/** Starts a server that ends with the test, and shows the end of its log if the test has failed. */
export function serve(t: Test, [program = '', ...args]: readonly string[], options: object): Running {
  const server = startCommand(program, args, { ...options, timeoutMs: 300_000 })
  t.teardown(async () => {
    server.signal('SIGKILL')
    if (!t.passing()) process.stderr.write(`--- ${program}:\n${(server.out() + server.err()).slice(-4000)}\n`)
  })
  return server
}

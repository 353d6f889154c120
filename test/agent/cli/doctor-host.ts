import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Finding } from '../../../agent/findings/finding.ts'
import { generateClusterKey } from '../../../discovery/mesh/handshake/cluster-key.ts'
import { stubAgent } from './run.ts'

export const EXAMINE = 'GET /api/v1/findings?probe'

/** The answer of an agent with these findings. */
export function examined(...findings: Finding[]): { body: string } {
  const checks = [{ check: 'leader', status: 'ok', message: 'the leader is n1' }]
  return { body: JSON.stringify({ node: 'n1', findings, hidden: [], checks }) }
}

/** The files of a sound installation below a folder, and a server in the place of its agent. */
export async function installedHost(t: Test) {
  const root = t.testdir({
    etc: {
      constellation: { 'cluster.key': generateClusterKey() },
      systemd: { system: { 'constellation.service': '' } },
    },
  })
  const key = join(root, 'etc/constellation/cluster.key')
  chmodSync(key, 0o640)
  const answers: Parameters<typeof stubAgent>[0] = { 'GET /readyz': { body: 'ok' }, [EXAMINE]: examined() }
  const agent = await stubAgent(answers)
  t.teardown(() => agent.close())
  const listen = { listen: '127.0.0.1:0' }
  const config = {
    cluster: { key_file: '/etc/constellation/cluster.key' },
    http: { listen: agent.address },
    mesh: listen,
    dns: listen,
  }
  const configure = (more: object) =>
    writeFileSync(join(root, 'etc/constellation/constellation.yaml'), JSON.stringify({ ...config, ...more }))
  configure({})
  return { root, key, answers, agent, configure }
}

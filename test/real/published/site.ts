import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { type RequestOptions, request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { SECRET_HEADER } from '../../../agent/features/certificates/secret-file.ts'
import { certificate } from '../../agent/security/tls/openssl.ts'
import type { AgentProcess } from '../agent-process.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { Traefik } from '../polls/site.ts'
import { administer } from '../tls/secure-node.ts'

export const NAME = 'admin.example.org'
/** The address from which visitors connect. */
export const VISITOR = '127.0.0.77'
const AGENT_TLS = '127.0.0.1:8501'

/** Starts two agents in the namespaces of the test. n1 runs projects, and the Traefik of n2 reaches its agent over TLS. */
export async function openSite(t: Test) {
  const engine = new RealEngine('docker')
  t.teardown(() => engine.close())
  const cluster = await Cluster.create(t)
  const hostsFile = join(cluster.folder, 'hosts')
  writeFileSync(hostsFile, '127.0.0.1 localhost\n')
  execFileSync('mount', ['--bind', hostsFile, '/etc/hosts'])
  const root = certificate(cluster.folder, 'root')
  const pair = certificate(cluster.folder, NAME, root, `DNS:${NAME},IP:127.0.0.1`)
  const ofN1 = engine.projectsEnv()
  const ofN2 = {
    CONSTELLATION_TLS_CERT_FILE: pair.cert,
    CONSTELLATION_TLS_KEY_FILE: pair.key,
    CONSTELLATION_TLS_LISTEN: AGENT_TLS,
  }
  await cluster.addFounders(['n1', 'n2'], (name) => ({
    env: {
      CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
      ...(name === 'n1' ? ofN1 : ofN2),
    },
  }))
  await Promise.all([engine.start().then(() => engine.load()), cluster.start()])
  const [n1, n2] = [cluster.agent('n1'), cluster.agent('n2')]
  const traefiks = [new Traefik(t, 80), new Traefik(t, 81)] as const
  const portOf = (agent: AgentProcess): number => (agent === n1 ? 443 : 444)
  const keysHeader = ({ dataDir }: AgentProcess) => ({
    [SECRET_HEADER]: readFileSync(join(dataDir, 'certificates.secret'), 'utf8').trim(),
  })
  /** Sends a request through the Traefik of an agent, and resolves when the answer begins. */
  const open = async (
    agent: AgentProcess,
    path: string,
    options: RequestOptions = {},
  ): Promise<IncomingMessage> => {
    const place = { host: NAME, port: portOf(agent), path, localAddress: VISITOR, agent: false }
    return (await once(request({ ...place, ca: readFileSync(root.cert), ...options }).end(), 'response'))[0]
  }
  return {
    ...{ cluster, n1, n2, root, pair, hostsFile, portOf, keysHeader, open },
    admin: (line: string) => administer(n1, ...line.split(' ')),
    async visit(...args: Parameters<typeof open>) {
      const answer = await open(...args)
      return { status: answer.statusCode, text: await text(answer) }
    },
    /** Starts the Traefik of an agent anew. With a long `interval` it keeps its first document. */
    startTraefik: (agent: AgentProcess, interval = '50ms') =>
      traefiks[agent === n1 ? 0 : 1].start(agent, {
        interval,
        headers: keysHeader(agent),
        flags: [
          `--entryPoints.websecure.address=127.0.0.1:${portOf(agent)}`,
          '--entryPoints.websecure.http.tls=true',
          ...(agent === n1
            ? []
            : [
                `--providers.http.endpoint=https://${AGENT_TLS}/api/v1/traefik?wait=4s`,
                `--providers.http.tls.ca=${root.cert}`,
              ]),
        ],
      }),
  }
}

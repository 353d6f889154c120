import type { Host } from '../../real/hosts/host.ts'
import type { Contender, Found } from '../contender.ts'
import { asAdmin, COMPOSE_FILE, type Lab } from '../lab.ts'

/** Root may use the agent's socket without a token, also with access control. */
const CURL = 'curl -sS --fail-with-body --max-time 10 --unix-socket /run/constellation/agent.sock'

/** Constellation, set up by the quick start of the docs, with access control off or on. */
export function constellation(access: 'off' | 'on'): Contender {
  return {
    name: access === 'on' ? 'access' : 'constellation',
    summary: `the quick start of docs/start/guide.md, with access control ${access}`,
    unit: 'constellation',
    install: (lab) => setUp(lab, access),
    trouble,
    leader: async (lab) => lab.host((await api<{ leader: string }>(await lab.holder(), 'status')).leader),
    register: (name, port) => {
      const tags = ['traefik.enable=true', `traefik.http.routers.${name}.rule=Host(\`${name}.example.com\`)`]
      const service = JSON.stringify({ Name: name, Port: port, Tags: tags })
      return `${CURL} -X PUT localhost/v1/agent/service/register -d '${service}'`
    },
    deregister: (name) => `${CURL} -X PUT localhost/v1/agent/service/deregister/${name}`,
    counters: async () => ({}),
    findings,
  }
}

/** Asks the agent of a host for `/api/v1/PATH`. This costs far less processor time than a command. */
export async function api<T>(host: Host, path: string): Promise<T> {
  return JSON.parse(await host.must(`${CURL} 'localhost/api/v1/${path}'`))
}

async function findings(host: Host): Promise<readonly Found[]> {
  const { out, err } = await host.run('constellation status --json')
  if (out === '') return [{ code: 'agent-down', node: host.name, seen: err.trim() }]
  return JSON.parse(out).findings
}

async function trouble(lab: Lab): Promise<string | null> {
  for (const host of lab.hosts) {
    const nodes = await api<{ name: string; status: string; role: string }[]>(host, 'nodes')
    const voters = nodes.filter(({ status, role }) => status === 'alive' && /voter|leader/.test(role))
    if (voters.length !== 3) return `${host.name} knows ${voters.length} living voters`
  }
  return null
}

async function setUp(lab: Lab, access: 'off' | 'on'): Promise<void> {
  const [n1, ...others] = lab.hosts
  await lab.onAll('dpkg -i /mnt/constellation_*.deb')
  const [join = 'false'] = /constellation join \S+/.exec(await n1.must('constellation init')) ?? []
  for (const host of others) await host.must(join)
  await n1.must(
    'constellation settings set lb.address 10.0.0.50; constellation settings set providers.traefik.version 3.7; constellation settings set providers.traefik.retries true',
  )
  const token = await n1.must('constellation acl token create --policy builtin/traefik --json').then(
    (out) => /"SecretID": *"([^"]+)/i.exec(out)?.[1],
    () => undefined,
  )
  for (const host of lab.hosts) {
    await host.must(`usermod -aG docker constellation
sed -i 's/# docker: {}/docker: {}/' /etc/constellation/constellation.yaml
install -Dm644 -t /etc/systemd/system/constellation.service.d /usr/share/constellation/floating-address.conf
systemctl daemon-reload; systemctl restart constellation
mkdir -p /etc/constellation/traefik; cat >/etc/constellation/traefik/traefik.yml <<END
global: { checkNewVersion: false }
entryPoints: { web: { address: ":80" } }
providers:
  providersThrottleDuration: 50ms
  http:
    endpoint: "http://127.0.0.1:8500/api/v1/traefik"
    pollInterval: 1s
    ${token ? `headers: { Authorization: "Bearer ${token}" }` : ''}
END
docker run -d --name constellation-traefik --restart always --network host -v /etc/constellation/traefik:/etc/traefik traefik:v3.7.1`)
    await asAdmin(
      host,
      `mkdir shop; cat >${COMPOSE_FILE} <<'END'
services:
  web:
    image: nginx
    restart: unless-stopped
    ports: [ "8080:80" ]
    labels:
      traefik.enable: "true"
      traefik.http.routers.web.rule: "Host(\`www.example.com\`)"
END
docker compose -f ${COMPOSE_FILE} up -d`,
    )
  }
  if (access === 'on') await n1.must('constellation access enable --anonymous builtin/traefik')
}

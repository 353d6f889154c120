import type { Host } from '../../real/hosts/host.ts'
import type { Contender } from '../contender.ts'
import { asAdmin, COMPOSE_FILE, FLOATING_ADDRESS, type Lab, SITE } from '../lab.ts'
import { TRAEFIK_IMAGE } from '../machines/docker-hosts.ts'

const CURL = 'curl -sS --fail-with-body --max-time 10'
const CONSUL = 'http://127.0.0.1:8500/v1'

const SERF_FAILED = 4

const CONSUL_UNIT = `[Service]
ExecStart=/usr/local/bin/consul agent -config-dir=/etc/consul.d
Restart=on-failure
[Install]
WantedBy=multi-user.target`

const APP = `services:
  web:
    image: nginx
    restart: unless-stopped
    ports: [ "8080:80" ]`

/**
 * What people build otherwise: keepalived moves the address, Consul checks the copies, and Traefik reads Consul's catalog.
 * keepalived has its default times. Consul and Traefik are set to react fast: `watch`, a check each second, and
 * the Raft timing for production.
 * @param isTuned Traefik also gets a retry middleware and a short dial timeout, which an expert would add by hand
 */
export function keepalived(isTuned: boolean): Contender {
  return {
    name: isTuned ? 'keepalived-tuned' : 'keepalived',
    summary: `keepalived, Consul and Traefik's consulCatalog${isTuned ? ', with retries set up by hand' : ''}`,
    unit: 'consul',
    install: async (lab) => {
      await lab.trustNetwork()
      await Promise.all(lab.hosts.map((host) => install(lab, host, isTuned)))
    },
    trouble,
    leader: async (lab) => {
      const leader = await consul<string>(await lab.holder(), 'status/leader')
      return lab.hosts.find(({ address }) => leader.startsWith(`${address}:`)) ?? lab.host(leader)
    },
    isGone: async (witness, host) => {
      const members = await consul<{ Name: string; Status: number }[]>(witness, 'agent/members')
      return members.some(({ Name, Status }) => Name === host.name && Status === SERF_FAILED)
    },
    routesVersion: async (host) => JSON.stringify(await servers(host)),
    register: (name, port) => {
      const service = JSON.stringify({ Name: name, Port: port, Tags: tags(name, `${name}.example.com`) })
      return `${CURL} -X PUT ${CONSUL}/agent/service/register -d '${service}'`
    },
    deregister: (_, host, name) => host.must(`${CURL} -X PUT ${CONSUL}/agent/service/deregister/${name}`),
    counters: async (lab) => {
      const count = async (unit: string, line: string): Promise<number> => {
        const counts = await lab.onAll(`journalctl -u ${unit} | grep -c '${line}' || true`)
        return counts.reduce((sum, each) => sum + Number(each), 0)
      }
      return {
        elections: await count('consul', 'cluster leadership acquired'),
        'failed members': await count('consul', 'EventMemberFailed'),
      }
    },
  }
}

function tags(router: string, hostName: string): string[] {
  return ['traefik.enable=true', `traefik.http.routers.${router}.rule=Host(\`${hostName}\`)`]
}

async function consul<T>(host: Host, path: string): Promise<T> {
  return JSON.parse(await host.must(`${CURL} '${CONSUL}/${path}'`))
}

/** The servers that the Traefik of a host has for the site. */
async function servers(host: Host): Promise<string[]> {
  const { out } = await host.run(`${CURL} 127.0.0.1:8081/api/http/services/web@consulcatalog`)
  return [...new Set(out.match(/http:\/\/[\d.:]+/g))].sort()
}

async function trouble(lab: Lab): Promise<string | null> {
  for (const host of lab.hosts) {
    // By itself, Consul calls a failed member only every 30 s, which would add minutes to the run.
    const members = await consul<{ Addr: string; Status: number }[]>(host, 'agent/members')
    for (const { Addr } of members.filter(({ Status }) => Status === SERF_FAILED))
      await host.run(`${CURL} -X PUT ${CONSUL}/agent/join/${Addr}`)
    const { length } = await consul<unknown[]>(host, 'health/service/web?passing')
    if (length !== 3) return `${host.name} knows ${length} healthy copies`
  }
  const { Servers } = await consul<{ Servers: { Voter: boolean }[] }>(
    lab.hosts[0],
    'operator/raft/configuration',
  )
  if (Servers.filter(({ Voter }) => Voter).length !== 3) return 'Consul lacks a voter'
  // After a cable is back, the preferred host takes the address back.
  return lab.address.holders().includes(lab.hosts[0]) ? null : 'n1 lacks the address'
}

async function install(lab: Lab, host: Host, isTuned: boolean): Promise<void> {
  const files = {
    '/etc/systemd/system/consul.service': CONSUL_UNIT,
    '/etc/consul.d/consul.json': JSON.stringify(consulConfiguration(lab, host, isTuned)),
    '/etc/keepalived/keepalived.conf': keepalivedConfiguration(102 - lab.hosts.indexOf(host)),
    '/etc/traefik/traefik.yml': JSON.stringify(traefikConfiguration(isTuned)),
  }
  for (const [path, text] of Object.entries(files))
    await host.must(`install -Dm644 /dev/null ${path}; cat >${path} <<'END'\n${text}\nEND`)
  await asAdmin(host, `cat >${COMPOSE_FILE} <<'END'\n${APP}\nEND\ndocker compose up -d`)
  await host.must(`systemctl enable --now consul
docker run -d --name traefik --restart always --network host -v /etc/traefik:/etc/traefik:ro ${TRAEFIK_IMAGE}
systemctl enable --now keepalived`)
}

function consulConfiguration(lab: Lab, host: Host, isTuned: boolean): object {
  const retry = [
    'traefik.http.middlewares.retry.retry.attempts=3',
    'traefik.http.routers.web.middlewares=retry',
  ]
  return {
    server: true,
    bootstrap_expect: 3,
    bind_addr: host.address,
    retry_join: lab.others(host).map(({ address }) => address),
    retry_interval: '1s',
    data_dir: '/var/lib/consul',
    disable_update_check: true,
    // Otherwise a host loses its vote with its cable, and the next pull may take the quorum.
    autopilot: { cleanup_dead_servers: false },
    performance: { raft_multiplier: 1 },
    service: {
      name: 'web',
      port: 8080,
      tags: [...tags('web', SITE), ...(isTuned ? retry : [])],
      check: { http: 'http://127.0.0.1:8080/', interval: '1s', timeout: '1s' },
    },
  }
}

function traefikConfiguration(isTuned: boolean): object {
  return {
    global: { checkNewVersion: false, sendAnonymousUsage: false },
    entryPoints: {
      web: { address: ':80', asDefault: true },
      traefik: { address: '127.0.0.1:8081' },
    },
    api: { insecure: true },
    ping: {},
    providers: {
      providersThrottleDuration: '50ms',
      // With `stale` as well, a Traefik has missed the return of a copy for minutes.
      consulCatalog: { exposedByDefault: false, watch: true },
    },
    ...(isTuned && { serversTransport: { forwardingTimeouts: { dialTimeout: '400ms' } } }),
  }
}

function keepalivedConfiguration(priority: number): string {
  return `global_defs {
  script_user root
}
vrrp_script traefik {
  script "/usr/bin/curl -sf --max-time 1 http://127.0.0.1:8081/ping"
}
vrrp_instance site {
  interface eth0
  virtual_router_id 50
  priority ${priority}
  virtual_ipaddress {
    ${FLOATING_ADDRESS}
  }
  track_script {
    traefik
  }
}`
}

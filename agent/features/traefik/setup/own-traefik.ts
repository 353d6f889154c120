import { stringify } from 'yaml'
import type { Config } from '../../../config/types.ts'
import { secretFileOf } from '../../certificates/secret-file.ts'
import { ALIASES_RELEASE_MIN, withoutAliasHeaders } from './alias-headers.ts'
import {
  type AgentAccess,
  CONTAINER,
  IMAGE,
  PING_PORT,
  PING_URL,
  plainOrigin,
  staticConfig,
} from './static-config.ts'

const CA_FILE = 'constellation-ca.pem'
const USUAL_TLS_PORT = 8501

/** The two files for a Traefik that its user runs, by name. Comments in the first say what else to do. */
export function ownTraefikFiles(config: Config, isInBridge: boolean): Readonly<Record<string, string>> {
  const plain = isInBridge ? null : plainOrigin(config)
  const { tls, http } = config
  const tlsPort = tls === null ? USUAL_TLS_PORT : (tls.listen ?? http.listen).port
  const access: AgentAccess = {
    origin: plain ?? `https://${isInBridge ? 'host.docker.internal' : 'localhost'}:${tlsPort}`,
    secret: 'TOKEN',
    certificatesSecret: 'SECRET',
    isInBridge,
    ...(plain === null ? { caFile: `${CONTAINER.configFolder}/${CA_FILE}` } : {}),
  }
  return {
    'traefik.yml':
      comments([
        `traefik.yml, for Traefik ${ALIASES_RELEASE_MIN} or later`,
        ...steps(access, tlsPort, secretFileOf(config)),
      ]) + stringify(withoutAliasHeaders(staticConfig(access))),
    'compose.yaml': comments(['compose.yaml, in the folder of traefik.yml']) + stringify(compose(access)),
  }
}

function steps({ caFile, isInBridge }: AgentAccess, tlsPort: number, secretFile: string): readonly string[] {
  const token = [
    'Put the secret of a token in place of TOKEN, and give this file the owner root and the mode 600:',
    '  sudo constellation access token create --policy builtin/traefik --description Traefik',
  ]
  const certificates = [
    "Put the secret of this host in place of SECRET. It gives Traefik the cluster's certificates; without those, delete its line:",
    `  sudo cat ${secretFile}`,
  ]
  const settings = [
    'Add this to the configuration of the agent, and restart it:',
    `  lb: { check: [ "${PING_URL}" ] }`,
    ...(isInBridge ? [`  tls: { auto: true, listen: "0.0.0.0:${tlsPort}" }`] : []),
  ]
  const closed = ['That opens the API to the network, so first run "sudo constellation access enable".']
  const root = [
    'Put the root certificate of the agent beside this file:',
    `  sudo constellation tls ca > ${CA_FILE}`,
  ]
  const route = [
    'If the cluster has tunnels (providers.reach.tunnels), let containers reach them. Run this on each host:',
    '  sudo constellation setup --bridge',
  ]
  const all = [
    token,
    certificates,
    [...settings, ...(isInBridge ? closed : [])],
    ...(caFile === undefined ? [] : [root]),
    ...(isInBridge ? [route] : []),
  ]
  return all.flatMap((lines, step) => lines.map((line, i) => `${i === 0 ? `${step + 1}.` : '  '} ${line}`))
}

function compose({ caFile, isInBridge }: AgentAccess): object {
  const { restart, stopSeconds, capability, securityOption, configFolder, dataFolder, log } = CONTAINER
  const files = ['traefik.yml', ...(caFile === undefined ? [] : [CA_FILE])]
  const network = isInBridge
    ? {
        ports: ['80:80/tcp', '443:443/tcp', `127.0.0.1:${PING_PORT}:${PING_PORT}/tcp`],
        extra_hosts: ['host.docker.internal:host-gateway'],
      }
    : { network_mode: 'host' }
  const traefik = {
    image: IMAGE,
    restart,
    stop_grace_period: `${stopSeconds}s`,
    ...network,
    cap_drop: ['ALL'],
    cap_add: [capability],
    security_opt: [securityOption],
    volumes: [...files.map((file) => `./${file}:${configFolder}/${file}:ro`), `data:${dataFolder}`],
    logging: log,
  }
  return { services: { traefik }, volumes: { data: {} } }
}

function comments(lines: readonly string[]): string {
  return lines.map((line) => `# ${line}\n`).join('')
}

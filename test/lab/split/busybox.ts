/* Small projects of BusyBox containers, which tell their names and record in which order they start. */
import type { ProjectSite } from '../projects/site.ts'
import { type Container, inside } from './containers.ts'

/** A service that first runs `before`, and then answers each connection to port 7000 with its host name. It exposes no port. */
export function server(more: object = {}, before = ':'): object {
  const command = ['sh', '-ec', `trap exit TERM; ${before}; nc -ll -p 7000 -e hostname & wait`]
  return { image: 'busybox:stable', command, ...more }
}

/** Returns the host name of the server that answers at a name or address, or '' if none does. */
export function greet(from: Container, target: string): Promise<string> {
  return inside(from, `timeout 4 nc ${target} 7000 || :`)
}

/** The command that has `db` append a line to /data/log. It tries once, so a service that starts too early fails. */
export function record(line: string): string {
  return `echo ${line} | nc -w 5 db 7001 | grep -q .`
}

/** Writes a Compose file, and deploys it. */
export async function deploy(site: ProjectSite, name: string, compose: object, flags = ''): Promise<void> {
  await site.write(name, { 'compose.yaml': JSON.stringify(compose) })
  await site.command(`deploy ./${name} ${flags}`)
}

/** A database on an internal network that takes a while to start, a job that needs it, and a web server that needs the job. */
export function shop(release: number, more: object = {}): object {
  const db = server(
    {
      volumes: ['data:/data'],
      networks: { back: { aliases: ['store'] } },
      healthcheck: { test: ['CMD', 'nc', '127.0.0.1', '7000'], interval: '3s', start_period: '30s' },
    },
    "sleep 2; nc -ll -p 7001 -e sh -c 'head -n 1 >>/data/log; sync /data/log /data; echo done' & :",
  )
  const migrate = {
    image: 'busybox:stable',
    command: ['sh', '-ec', `sleep 1; ${record(`job ${release}`)}`],
    networks: ['back'],
    depends_on: { db: { condition: 'service_healthy' } },
  }
  const web = server(
    {
      networks: ['front', 'back'],
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
    },
    record(`web ${release}`),
  )
  return {
    services: { db, migrate, web, ...more },
    networks: { front: {}, back: { internal: true } },
    volumes: { data: {} },
  }
}

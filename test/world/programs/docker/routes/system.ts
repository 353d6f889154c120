import { availableParallelism, totalmem } from 'node:os'
import type { Call, Routes } from '../api.ts'
import { type EngineEvent, ROOT } from '../engine.ts'
import { REGISTRY } from '../registry.ts'
import { filterOf } from '../requests.ts'

const VERSION = { Version: '20.10.24', ApiVersion: '1.41', MinAPIVersion: '1.12', Os: 'linux', Arch: 'amd64' }

/** The routes about the engine itself. */
export const SYSTEM_ROUTES: Routes = {
  'GET /_ping': ({ stream }) => stream({ 'api-version': VERSION.ApiVersion }).end('OK'),
  'GET /version': () => VERSION,
  'GET /info': ({ engine }) => ({
    Name: engine.host.name,
    ServerVersion: VERSION.Version,
    SystemTime: engine.now(),
    NCPU: availableParallelism(),
    MemTotal: totalmem(),
    DockerRootDir: ROOT,
    Driver: 'overlay2',
    CgroupDriver: 'systemd',
    SecurityOptions: ['name=seccomp,profile=default', 'name=cgroupns'],
    RegistryConfig: { Mirrors: [`http://${REGISTRY}/`], IndexConfigs: { [REGISTRY]: { Secure: false } } },
  }),
  'GET /events?since&until&filters': events,
}

function events({ engine, query, stream }: Call): void {
  const matches = filterOf<EngineEvent>(engine.host.world, query.filters, ({ Actor }) => Actor.Attributes, {
    type: ({ Type }, value) => Type === value,
    event: ({ Action }, value) => Action.split(':')[0] === value,
    container: ({ Actor }, value) => Actor.ID === value || Actor.Attributes.name === value,
  })
  const [sinceMs, untilMs] = [1000 * Number(query.since || 0), 1000 * Number(query.until || Infinity)]
  const client = stream()
  const send = (event: EngineEvent): void => {
    const { atMs, ...fields } = event
    if (atMs < sinceMs || atMs > untilMs || !matches(event)) return
    client.write(`${JSON.stringify({ ...fields, time: Math.floor(atMs / 1000), timeNano: atMs * 1e6 })}\n`)
  }
  if (query.since || query.until) engine.events.forEach(send)
  engine.listeners.add(send)
  client.once('close', () => engine.listeners.delete(send))
  if (query.until)
    engine.later(
      Math.max(0, untilMs - engine.host.wallMs()),
      () => engine.listeners.delete(send) && client.end(),
    )
}

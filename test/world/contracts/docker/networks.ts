import { once } from 'node:events'
import { createServer } from 'node:net'
import type Docker from 'dockerode'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { until } from '../../../until.ts'
import type { Observations } from './comparison.ts'
import { NEVER, verdictOf } from './subject.ts'

function publishing(HostPort: string, HostIp = ''): Docker.ContainerCreateOptions {
  const PortBindings = { '80/tcp': [{ HostIp, HostPort }] }
  return { ExposedPorts: { '80/tcp': {}, '81/tcp': {} }, HostConfig: { NetworkMode: 'bridge', PortBindings } }
}

function visit(place: string): Promise<string> {
  return httpRequest(`http://${place}/`, { bytesMax: 100 }).then(
    ({ text }) => text,
    ({ code }) => code,
  )
}

/** Networks, names and published ports. */
export const NETWORKS: Observations = {
  async 'addresses and names in a network'(s) {
    const Config = [{ Subnet: '172.29.1.0/24', IPRange: '172.29.1.128/25', Gateway: '172.29.1.1' }]
    const network = (Name: string) =>
      s.try('POST /networks/create', { Name, CheckDuplicate: true, IPAM: { Config }, Labels: { a: 'b' } })
    const member = (endpoint: Docker.EndpointSettings) => ({
      HostConfig: { NetworkMode: 'back' },
      NetworkingConfig: { EndpointsConfig: { back: endpoint } },
    })
    const addressOf = async (name: string) => (await s.inspect(name)).NetworkSettings.Networks.back?.IPAddress
    const fixed = member({ IPAMConfig: { IPv4Address: '172.29.1.9' } })
    const creations = [await network('back'), await network('back'), await network('same-subnet')]
    await s.run('server', ['serve'], member({ Aliases: ['db'] }))
    await s.run('client', ['stubborn'], fixed)
    await until(async () => (await visit(`${await addressOf('server')}`)) === 'ok\n')
    const change = (verb: string, Container: string) => s.try(`POST /networks/back/${verb}`, { Container })
    const { IPAM, Labels, Internal } = await s.ask<Docker.NetworkInspectInfo>('GET /networks/back')
    return {
      creations,
      shown: [IPAM?.Config, Labels, Internal],
      addresses: [await addressOf('server'), await addressOf('client')],
      byName: [await s.exec('client', ['fetch', 'db']), await s.exec('client', ['fetch', 'server'])],
      twice: [await verdictOf(s.run('twin', ['stubborn'], fixed)), await change('connect', 'server')],
      members: [await s.list({ network: ['back'] }), await s.list({ network: ['back'] }, false)],
      inUse: await s.try('DELETE /networks/back'),
      left: [
        await change('disconnect', 'server'),
        await change('disconnect', 'server'),
        await addressOf('server'),
      ],
      stopped: [await s.try('POST /containers/client/kill'), await addressOf('client')],
      removed: [
        await s.try('DELETE /networks/back'),
        await s.try('DELETE /networks/back'),
        await s.try('POST /containers/client/start'),
      ],
    }
  },

  async 'settings of the kernel need a network of the container'(s) {
    const Sysctls = { 'net.ipv4.ip_forward': '0', 'net.ipv4.ip_unprivileged_port_start': '0' }
    const run = (name: string, NetworkMode: string) =>
      verdictOf(s.run(name, ['stubborn'], { HostConfig: { NetworkMode, Sysctls } }))
    return {
      own: [await run('tuned', 'bridge'), (await s.inspect('tuned')).HostConfig.Sysctls],
      ofTheHost: [await run('tuner', 'host'), await s.stateOf('tuner')],
    }
  },

  async 'published ports and their conflicts'(s) {
    const { address } = s.setting
    const other = createServer().listen(18_091, '0.0.0.0').unref()
    await once(other, 'listening')
    await Promise.all([
      s.run('public', ['serve'], publishing('18090')),
      s.run('chosen', ['serve'], publishing('', '127.0.0.1')),
    ])
    const read = async (name: string) => {
      const container = await s.engine.inspect(name, NEVER)
      return [container?.ports, container?.bindings.filter(({ hostIp }) => hostIp !== '::')]
    }
    const chosen = await s.engine.inspect('chosen', NEVER)
    const port = chosen?.bindings[0]?.hostPort
    for (const place of [`${address}:18090`, `127.0.0.1:${port}`])
      await until(async () => (await visit(place)) === 'ok\n')
    const seen = {
      running: await read('public'),
      chosen: [chosen?.chosenPorts, await visit(`${address}:${port}`)],
      conflicts: [
        await verdictOf(s.run('rival', ['serve'], publishing('18090'))),
        await s.stateOf('rival'),
        await verdictOf(s.run('late', ['serve'], publishing('18091'))),
      ],
      stopped: [
        await s.try('POST /containers/public/kill'),
        await read('public'),
        await visit(`${address}:18090`),
      ],
      freed: await s.try('POST /containers/rival/start'),
    }
    other.close()
    return seen
  },
}

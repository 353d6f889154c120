import { connect } from 'node:net'
import type { Test } from 'tap'
import { serve } from '../../providers/reach/hosts.ts'
import { until } from '../../until.ts'
import type { Cluster } from '../cluster.ts'
import { register } from '../dns-tools.ts'
import type { Visitor } from './visitor.ts'

export async function reachedServices(t: Test, cluster: Cluster, visitor: Visitor): Promise<void> {
  const [n1, n2, n3] = cluster.agents
  const { port } = await serve(t, (socket) => socket.write('hello'))
  const db = (Port: number, role: string) => ({ Name: 'db', Port, Tags: ['constellation.any=true', role] })
  // The agents share one loopback, and the one that has the copies is the first to listen.
  await register(n1, db(port, 'primary'))
  await register(n1, { ...db(await cluster.freePort(), 'replica'), ID: 'db-2' })
  const { services } = await n1.json<{ services: { names: { address: string; port: number }[] }[] }>(
    '/api/v1/reach?service=db',
  )
  await register(n3, { Name: 'odd', Address: 'http://odd', Port: 80 })
  const clients = services[0].names.map(({ address, port }) =>
    connect({ host: address, port }).on('error', () => {}),
  )

  await visitor.go('services/db')
  await visitor.sees(
    /Reach.*direct.*primary · 2 connections.*replica · 0 connections · breaker (half-)?open: it failed: cannot connect/,
  )
  await visitor.sees(
    /One address.*primary\.db\.any\.constellation\s+127\.[\d.]+:8513 · 1 copy · 1 connection/,
  )
  await visitor.inspect(t, 'reach-service')
  await visitor.go('services')
  await visitor.sees(
    /Reach.*odd\s+no way\s+on n3: "http:\/\/odd" is no IP address.*db\.any\.constellation:8513/,
  )
  await visitor.inspect(t, 'reach-services')

  for (const client of clients) client.destroy()
  for (const [agent, id] of [
    [n1, 'db'],
    [n1, 'db-2'],
    [n3, 'odd'],
  ] as const)
    await agent.ask(`/v1/agent/service/deregister/${id}`, { method: 'PUT' })
  await until(async () => !('db' in (await n2.json<object>('/v1/catalog/services'))))
}

import { type Call, jsonCall, send, TXN_OPERATIONS } from '../stores/apis.ts'
import type { Seat } from '../stores/programs.ts'

/** The record of an agent has room for about 400 such services. */
export const SERVICES_OF_AN_AGENT = 300
export const SERVICES_OF_A_HOST = 50
const CLIENTS = 8

/** The first service defines the middleware that all routers use. */
function tags(name: string): readonly string[] {
  return [
    `traefik.http.routers.${name}.rule=Host(\`${name}.example.com\`)`,
    `traefik.http.routers.${name}.middlewares=packed`,
    ...(name === 's0' ? ['traefik.http.middlewares.packed.compress=true'] : []),
  ]
}

function registration(Name: string, Port: number): Call {
  const Check = { TTL: '1h', Status: 'passing' }
  return jsonCall('PUT', '/v1/agent/service/register', { Name, Port, Tags: tags(Name), Check })
}

function declaration(service: number, Port: number): readonly object[] {
  const [Node, ID] = [`host-${Math.floor(service / SERVICES_OF_A_HOST)}`, `s${service}`]
  return [
    { Node: { Verb: 'set', Node: { Node, Address: '127.0.0.1' } } },
    { Service: { Verb: 'set', Node, Service: { ID, Service: ID, Port, Tags: tags(ID) } } },
    { Check: { Verb: 'set', Check: { Node, CheckID: ID, Name: ID, ServiceID: ID, Status: 'passing' } } },
  ].slice(service % SERVICES_OF_A_HOST === 0 ? 0 : 1)
}

/** Registers services with a check and a route each: with the agents as far as they have room, and the rest as external ones. */
export async function loadServices(
  seats: readonly Seat[],
  count: number,
  servicePort: number,
): Promise<void> {
  const own = Math.min(count, seats.length * SERVICES_OF_AN_AGENT)
  let next = 0
  const client = async (): Promise<void> => {
    for (let at = next++; at < own; at = next++)
      await send((seats[at % seats.length] as Seat).port, registration(`s${at}`, servicePort))
  }
  await Promise.all(Array.from({ length: CLIENTS }, client))
  const operations = Array.from({ length: count - own }, (_, at) => declaration(own + at, servicePort)).flat()
  for (let at = 0; at < operations.length; at += TXN_OPERATIONS) {
    const put = () =>
      send((seats[0] as Seat).port, jsonCall('PUT', '/v1/txn', operations.slice(at, at + TXN_OPERATIONS)))
    // On a busy machine an election may leave the outcome unknown. Setting the same again does no harm.
    await put().catch(put)
  }
}

/** The changes take turns: a check of the first agent fails, a service of the second comes, the check passes, the service goes. */
export function change([first, second]: readonly Seat[], number: number, servicePort: number): Promise<void> {
  const put = (seat: Seat | undefined, path: string) =>
    send((seat as Seat).port, { method: 'PUT', path: `/v1/agent/${path}`, body: Buffer.of() })
  const name = `s${(Math.floor(number / 4) % 3) * 3}`
  if (number % 2 === 0) return put(first, `check/${number % 4 === 0 ? 'fail' : 'pass'}/service:${name}`)
  if (number % 4 === 1) return send((second as Seat).port, registration(`${name}-new`, servicePort))
  return put(second, `service/deregister/${name}-new`)
}

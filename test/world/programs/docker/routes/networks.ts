import type Docker from 'dockerode'
import type { Call, Routes } from '../api.ts'
import { attach } from '../creation.ts'
import { BUILT_IN, type Network } from '../networks.ts'
import { filterOf, Refusal } from '../requests.ts'

type Connection = Call<{ readonly Container: string; readonly EndpointConfig?: Docker.EndpointSettings }>

/** The routes for networks. */
export const NETWORK_ROUTES: Routes = {
  'GET /networks?filters': ({ engine, query }) =>
    [...engine.networks.all.values()].filter(
      filterOf<Network>(engine.host.world, query.filters, ({ Labels }) => Labels, {
        driver: ({ Driver }, value) => Driver === value,
        name: ({ Name }, value) => new RegExp(value).test(Name),
      }),
    ),
  'GET /networks/:id'({ engine: { networks }, id }) {
    const network = networks.get(id)
    const members = networks
      .membersOf(network.Name)
      .map(({ container }) => [container.id, { Name: container.name }])
    return { ...network, Containers: Object.fromEntries(members) }
  },
  'POST /networks/create': ({ engine, body }) => ({ Id: engine.networks.create(body).Id }),
  'DELETE /networks/:id': ({ engine: { networks }, id }) => networks.remove(networks.get(id)),
  'POST /networks/prune'({ engine: { networks } }) {
    const unused = [...networks.all.values()].filter(
      ({ Name }) => !(Name in BUILT_IN) && networks.membersOf(Name).length === 0,
    )
    for (const network of unused) networks.remove(network)
    return { NetworksDeleted: unused.map(({ Name }) => Name) }
  },
  'POST /networks/:id/connect'({ engine, id, body }: Connection) {
    const [container, { Name }] = [engine.container(body.Container), engine.networks.get(id)]
    if (container.attachments.get(Name)?.address)
      throw new Refusal(403, `endpoint with name ${container.name} already exists in network ${Name}`)
    attach(engine, container, Name, body.EndpointConfig ?? {})
    try {
      if (container.run !== null) engine.networks.join(container, Name, container.run.stack)
    } catch (error) {
      container.attachments.delete(Name)
      throw error
    }
  },
  'POST /networks/:id/disconnect'({ engine, id, body }: Connection) {
    const [container, { Name }] = [engine.container(body.Container), engine.networks.get(id)]
    if (container.run !== null) engine.networks.leave(container, Name, container.run.stack)
    if (!container.attachments.delete(Name))
      throw new Refusal(500, `container ${container.id} is not connected to network ${Name}`)
  },
}

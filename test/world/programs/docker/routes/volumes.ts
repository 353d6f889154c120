import type Docker from 'dockerode'
import type { Call, Routes } from '../api.ts'
import { demandKnown, filterOf, isOn } from '../requests.ts'
import type { Volume } from '../volumes.ts'

/** The routes for volumes. */
export const VOLUME_ROUTES: Routes = {
  'GET /volumes?filters'({ engine, query }) {
    const matches = filterOf<Volume>(engine.host.world, query.filters, ({ Labels }) => Labels, {
      driver: ({ Driver }, value) => Driver === value,
      name: ({ Name }, value) => new RegExp(value).test(Name),
    })
    return { Volumes: [...engine.volumes.all.values()].filter(matches), Warnings: null }
  },
  'GET /volumes/:id': ({ engine, id }) => engine.volumes.get(id),
  'POST /volumes/create'({ engine, body }: Call<Docker.VolumeCreateOptions>) {
    const { world } = engine.host
    demandKnown(world, 'a volume', body, 'Name Driver DriverOpts Labels')
    if ((body.Driver || 'local') !== 'local') world.refuse(`the volume driver ${body.Driver}`)
    return engine.volumes.create(body.Name, body.Labels, body.DriverOpts)
  },
  'DELETE /volumes/:id?force'({ engine: { volumes }, id, query }) {
    if (volumes.all.has(id) || !isOn(query.force)) volumes.remove(id)
  },
  'POST /volumes/prune'({ engine: { volumes } }) {
    const unused = [...volumes.all.values()].filter(
      ({ Name, Options }) => !Options?.device && volumes.usersOf(Name).length === 0,
    )
    for (const { Name } of unused) volumes.remove(Name)
    return { VolumesDeleted: unused.map(({ Name }) => Name) }
  },
}

// @long: run by `npm run test:long`

import { discoveryClients } from './clients/discovery.ts'
import { pythonClients } from './clients/python.ts'
import { scenariosTest } from './cluster.ts'

// Those in Python leave nothing registered.
scenariosTest(
  'clients of Consul on one cluster',
  { nodes: 3 },
  {
    'clients written in Python, unchanged': pythonClients,
    'registrator and Spring register; Prometheus, Traefik, Fabio, consul-template and Spring follow':
      discoveryClients,
  },
)

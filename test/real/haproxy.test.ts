// @long: run by `npm run test:long`

import { scenariosTest } from './cluster.ts'
import { missingPrograms } from './dns-tools.ts'
import { followsDocument } from './haproxy/by-document.ts'
import { followsSrv } from './haproxy/by-srv.ts'

const skip = missingPrograms({ haproxy: 'haproxy' })

scenariosTest(
  'HAProxy in front of three nodes',
  { nodes: 3, skip },
  {
    'it follows the instances of a service by SRV': followsSrv,
    'fed the document for Traefik it serves on through kill -9 of a host': followsDocument,
  },
)

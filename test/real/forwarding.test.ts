// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['iptables-nft', 'iptables-legacy', 'nft', 'ss', 'nsenter', 'python3']
await playInOwnNamespace(programs, () => import('./forwarding/scenarios.ts'))

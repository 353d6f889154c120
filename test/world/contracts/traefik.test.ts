// @long
import { playInOwnNamespace } from '../../real/docker/own-namespace.ts'

await playInOwnNamespace(['traefik'], () => import('./traefik/scenarios.ts'))

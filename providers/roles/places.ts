import type { ServiceInstance } from '../../discovery/catalog/types.ts'
import type { HostPort } from '../../discovery/host-port.ts'
import type { DatabaseTarget } from './driver.ts'
import { RoleError } from './errors.ts'
import { loginFor } from './login.ts'

/** What is needed to reach the instances of this node. */
export interface InstanceAccess {
  /** The address of this node. */
  nodeAddress(): string
  isBehindNat(): boolean
  /** Where this host reaches a port of a running container. */
  containerPlace(id: string, containerPort: number): HostPort | null
  /** Null for an unknown container. `chosenPorts`: its ports for which the engine picks another port of the host at each start. */
  containerNetwork(
    id: string,
  ): { readonly isHost: boolean; readonly isRunning: boolean; readonly chosenPorts: readonly number[] } | null
  /** `providers.roles.login_dir`. */
  loginDir(): string | null
}

/** Where this host reaches a port of one of its instances; null if nowhere. A label cannot send the agent to another host. */
export function placeOf(service: ServiceInstance, port: number, access: InstanceAccess): HostPort | null {
  if (port === 0) return null
  if (service.source?.kind !== 'docker') return { host: service.address || access.nodeAddress(), port }
  return access.containerPlace(service.id, port)
}

/** The place with its login. @throws RoleError if there is no such place */
export async function targetOf(
  service: ServiceInstance,
  port: number,
  access: InstanceAccess,
): Promise<DatabaseTarget> {
  const place = placeOf(service, port, access)
  if (place === null && access.containerNetwork(service.id)?.isRunning === false)
    throw new RoleError('ROL_FAILED', 'its container does not run')
  if (place === null)
    throw new RoleError(
      'ROL_FAILED',
      port === 0 ? 'it has no port' : `this host does not reach its port ${port}`,
    )
  return { ...place, login: await loginFor(access.loginDir(), service, place) }
}

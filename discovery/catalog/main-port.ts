import type { ServiceInstance } from './types.ts'

/** The port on which the program of an instance listens; 0 if it has none. */
export function mainPort(service: ServiceInstance): number {
  return service.endpoints?.[0]?.containerPort ?? service.port
}

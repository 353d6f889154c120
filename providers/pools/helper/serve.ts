import { serveCalls } from '../../helpers/inside/server.ts'
import type { PoolRequest } from '../protocol.ts'
import { PoolFolder } from './pool-folder.ts'

/** Answers the agent's calls about the pools in this folder of the host. */
export function servePools(path: string): void {
  const folder = new PoolFolder(path)
  serveCalls(({ pool, method, args }: PoolRequest, call) => {
    const invoke = (target: object, signal: AbortSignal): Promise<unknown> =>
      Reflect.get(target, method).call(target, { ...call, signal }, ...args)
    return pool === undefined ? invoke(folder, call.signal) : folder.withPool(pool, call.signal, invoke)
  })
  void folder.start()
}

/* The program of the helper container. It loads no library, so that it starts fast and stays small. */

import { serveCalls } from '../helpers/inside/server.ts'
import { PoolFolder } from './helper/pool-folder.ts'
import type { PoolRequest } from './protocol.ts'

const folder = new PoolFolder(process.argv[3] ?? '')

serveCalls(({ pool, method, args }: PoolRequest, call) => {
  const invoke = (target: object, signal: AbortSignal): Promise<unknown> =>
    Reflect.get(target, method).call(target, { ...call, signal }, ...args)
  return pool === undefined ? invoke(folder, call.signal) : folder.withPool(pool, call.signal, invoke)
})
void folder.start()

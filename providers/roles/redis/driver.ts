import type { RoleDriver } from '../driver.ts'
import { RoleError } from '../errors.ts'
import { RedisConnection } from './connection.ts'
import { HELLO_CHANNEL, RedisJudge } from './judge.ts'

/** Asks `INFO` over one connection, and listens to the Sentinels over another. */
export const driver: RoleDriver = (context) => {
  const judge = new RedisJudge(context)
  return async (target, signal) => {
    const asking = await RedisConnection.open(target, signal)
    const listening = await RedisConnection.open(target, signal)
    let isDeaf = false
    listening.onEnd(() => {
      isDeaf = true
      // A Sentinel ends all connections when it changes the role.
      if (!signal.aborted) context.wake()
    })
    await listening
      .subscribe(HELLO_CHANNEL, (message) => judge.hear(message))
      .catch((error: unknown) => {
        // A user without the right to this channel still learns what Redis itself says.
        if (isDeaf || (error instanceof RoleError && error.code === 'ROL_BUSY')) throw error
      })
    return async () => {
      if (isDeaf) throw new RoleError('ROL_FAILED', 'it has closed the connection')
      return judge.judge(await asking.info())
    }
  }
}

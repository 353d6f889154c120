import type { RoleAnswer, RoleDriver } from '../driver.ts'
import { connectMongo } from './connection.ts'

/** Asks `hello`, which needs no login. */
export const driver: RoleDriver = () => async (target, signal) => {
  const command = await connectMongo({ ...target, login: { ...target.login, password: '' } }, signal)
  return async () => judgeHello(await command({ hello: 1 }))
}

/** The role in an answer to `hello`. */
export function judgeHello(hello: Readonly<Record<string, unknown>>): RoleAnswer {
  const { setName, isWritablePrimary, secondary, hidden, arbiterOnly } = hello
  if (typeof setName !== 'string') {
    return isWritablePrimary === true
      ? { role: 'primary', words: 'primary: MongoDB runs without a replica set', alone: 'used' }
      : { role: null, words: 'MongoDB is no member of a replica set yet', alone: 'empty' }
  }
  const set = `the replica set "${setName}"`
  if (isWritablePrimary === true) return { role: 'primary', words: `primary of ${set}` }
  if (arbiterOnly === true) return { role: null, words: `arbiter of ${set}` }
  if (hidden === true) return { role: null, words: `hidden member of ${set}` }
  if (secondary === true) return { role: 'replica', words: `replica in ${set}` }
  return { role: null, words: `member of ${set} that still copies data or recovers` }
}

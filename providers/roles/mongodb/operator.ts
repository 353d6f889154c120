import { type Document, MongoServerError } from 'mongodb'
import { RoleError } from '../errors.ts'
import type { DatabaseOperator } from '../replication/types.ts'
import { connectMongo, type MongoCommand } from './connection.ts'
import type { MongoOrder, MongoState } from './plan.ts'

const NO_REPLICATION_ENABLED = 76
const NOT_YET_INITIALIZED = 94
/** `commitmentStatus` needs a primary. */
const NOT_PRIMARY = 10107
const RECONFIG_MS = 10_000
/** The tag of a member that waits for its vote. Without it the agent could not tell one that an operator keeps from voting. */
const JOINING = 'constellation-joining'

/** Looks at one mongod, and initiates or extends its replica set. */
export const operator: DatabaseOperator<MongoState, MongoOrder> = {
  async observe({ main, signal }) {
    return { state: await stateOf(await connectMongo(main, signal)), hasLogin: main.login.password !== '' }
  },

  namesIn: ({ me }) => [me],

  async apply({ main, signal }, order) {
    const command = await connectMongo(main, signal)
    if (order.action === 'initiate') {
      // MongoDB itself refuses if this copy or one of the others has a configuration, or cannot be reached.
      const members = order.hosts.map((host, _id) => ({ _id, host }))
      await command({ replSetInitiate: { _id: await setNameOf(command), members } })
      return
    }
    const { config } = await command({ replSetGetConfig: 1 })
    if (config.version !== order.version || String(config.settings?.replicaSetId) !== order.setId)
      throw new RoleError('ROL_REFUSED', 'the configuration of the set has changed meanwhile')
    const members = (order.action === 'add' ? withNewcomer : withVote)(config.members, order.host)
    await command({
      replSetReconfig: { ...config, version: config.version + 1, members },
      maxTimeMS: RECONFIG_MS,
    })
  },
}

function withNewcomer(members: readonly Document[], host: string): readonly Document[] {
  const _id = Math.max(...members.map((member) => member._id)) + 1
  return [...members, { _id, host, votes: 0, priority: 0, tags: { [JOINING]: 'true' } }]
}

function withVote(members: readonly Document[], host: string): readonly Document[] {
  return members.map((member) => {
    const { [JOINING]: _joining, ...tags } = member.tags ?? {}
    return member.host === host ? { ...member, votes: 1, priority: 1, tags } : member
  })
}

async function stateOf(command: MongoCommand): Promise<MongoState> {
  const hello = await command({ hello: 1 })
  const { catalogStats, uptime } = await command({ serverStatus: 1, metrics: 0, wiredTiger: 0, tcmalloc: 0 })
  const answer = await configOf(command, hello.isWritablePrimary === true)
  const counts = [catalogStats?.collections ?? -1, catalogStats?.timeseries ?? 0, catalogStats?.views ?? 0]
  const own = {
    me: String(hello.me ?? ''),
    collections: counts.reduce((sum, count) => sum + Number(count), 0),
    uptimeS: Number(uptime),
  }
  if (typeof answer === 'string') {
    const none = { setId: '', version: 0, members: [], isCommitted: false }
    return { ...own, ...none, kind: answer, setName: await setNameOf(command) }
  }
  const { config, commitmentStatus } = answer
  return {
    ...own,
    kind: kindOf(hello, await command({ hello: 1 })),
    setName: String(config._id),
    setId: String(config.settings?.replicaSetId),
    version: Number(config.version),
    isCommitted: commitmentStatus === true,
    members: config.members.map(({ host, votes, tags }: Document) => ({
      host: String(host),
      votes: Number(votes),
      isJoining: tags?.[JOINING] !== undefined,
    })),
  }
}

/** @param later `hello` after the configuration was read, which may have arrived in between */
function kindOf(hello: Document, later: Document): MongoState['kind'] {
  if (later.setName === undefined) return 'removed'
  if (hello.isWritablePrimary === true) return 'primary'
  return hello.secondary === true ? 'secondary' : 'syncing'
}

async function configOf(command: MongoCommand, isPrimary: boolean): Promise<Document | 'standalone' | 'new'> {
  try {
    return await command({ replSetGetConfig: 1, commitmentStatus: isPrimary })
  } catch (error) {
    const code = error instanceof MongoServerError ? error.code : null
    if (code === NO_REPLICATION_ENABLED) return 'standalone'
    if (code === NOT_YET_INITIALIZED) return 'new'
    if (code === NOT_PRIMARY && isPrimary) return configOf(command, false)
    throw error
  }
}

/** `--replSet` may have hosts after a slash. */
async function setNameOf(command: MongoCommand): Promise<string> {
  const { replSet, replSetName } = (await command({ getCmdLineOpts: 1 })).parsed?.replication ?? {}
  return String(replSet ?? replSetName ?? '').replace(/\/.*/, '')
}

/* The questions that run a procedure of the command line. Their previews, their requests and their verdicts are those of the commands. */

import { drain, leftBehindLines } from '../../../cli/procedures/drain.ts'
import { forget } from '../../../cli/procedures/forget.ts'
import type { AgentApi, User } from '../../../cli/procedures/parties.ts'
import { regainQuorum } from '../../../cli/procedures/raft-takeover.ts'
import { deleteSnapshot } from '../../../features/projects/cli/procedures/delete-snapshot.ts'
import { findGroup } from '../../../features/projects/cli/procedures/groups.ts'
import { move } from '../../../features/projects/cli/procedures/move.ts'
import { restore } from '../../../features/projects/cli/procedures/restore.ts'
import type { RestoreSpec } from '../../../features/projects/cli/procedures/restore-choice.ts'
import { rollBack } from '../../../features/projects/cli/procedures/rollback.ts'
import { rollBackWithData } from '../../../features/projects/cli/procedures/snapshots.ts'
import { takeOver } from '../../../features/projects/cli/procedures/takeover.ts'
import { describeEnd } from '../../../features/projects/cli/watching/ending.ts'
import {
  type BegunChange,
  type FollowOptions,
  followChange,
} from '../../../features/projects/cli/watching/follow.ts'
import type { MoveRequest } from '../../../features/projects/contract/answers.ts'
import { agentOf } from '../data/agent.ts'
import type { Api } from '../data/api.ts'
import type { Question } from '../data/app.ts'
import { lastWords } from '../data/procedure.ts'

/**
 * Begins a change of a project, and follows it to its end.
 * @param verb the word on the button, if `begin` asks
 */
export function changeQuestion(
  api: Api,
  [title, verb = 'Go ahead']: readonly [title: string, verb?: string],
  begin: (agent: AgentApi, user: User) => Promise<BegunChange>,
  options?: FollowOptions,
): Question {
  return {
    title,
    says: '',
    verb,
    async procedure(user, signal) {
      const agent = agentOf(api)
      const { project, goal, amend = (same) => same } = await begin(agent, user)
      const beganMs = performance.now()
      const ended = await followChange(agent, project, goal, user.tell, signal, options)
      const words = amend(describeEnd(ended, project, performance.now() - beganMs))
      const result = ended.result === 'waiting' ? 'open' : ended.result
      return { result, lines: lastWords(words) }
    },
  }
}

/** @param address `PROJECT` or `PROJECT/SERVICE` */
export function restoreQuestion(api: Api, address: string, wish: RestoreSpec): Question {
  return changeQuestion(api, [`Restore ${address}`, 'Restore'], async (agent, user) => {
    const name = address.includes('/') ? await findGroup(agent, user, address, 'main') : address
    return restore(agent, user, { address, name }, wish)
  })
}

/** It asks only about losses, so it needs a question before it. */
export function rollbackQuestion(api: Api, name: string, to?: number): Question {
  return changeQuestion(api, [`Roll ${name} back`, 'Roll back'], (agent, user) =>
    rollBack(agent, user, name, to),
  )
}

export function dataRollbackQuestion(api: Api, name: string, to?: number): Question {
  return changeQuestion(api, [`Roll ${name} back with its data`, 'Roll back'], (agent, user) =>
    rollBackWithData(agent, user, name, to),
  )
}

/** It asks only about unsent writes, so any other snapshot needs a question before it. */
export function deleteSnapshotQuestion(api: Api, address: string, id: string): Question {
  return {
    title: `Delete a snapshot of ${address}`,
    says: '',
    verb: 'Delete',
    async procedure(user) {
      const agent = agentOf(api)
      const name = await findGroup(agent, user, address, 'with-standby')
      return { result: 'done', lines: [(await deleteSnapshot(agent, user, { address, name }, id)).holds] }
    },
  }
}

export function takeoverQuestion(api: Api, address: string): Question {
  return changeQuestion(api, [`Take over ${address}`, 'Take over'], (agent, user) =>
    takeOver(agent, user, address),
  )
}

/** It asks only if data would be given up, so a plain move needs a question before it. */
export function moveQuestion(api: Api, address: string, order: MoveRequest): Question {
  return changeQuestion(api, [`Move ${address} to ${order.to}`, 'Move'], async (agent, user) =>
    move(agent, user, { address, name: await findGroup(agent, user, address, 'main') }, order),
  )
}

/** It does not ask, so it needs a question before it. */
export function drainQuestion(api: Api, { id, name }: Readonly<Record<'id' | 'name', string>>): Question {
  return {
    title: `Drain ${name}`,
    says: 'The drain lasts until you uncordon the host, also if you close this window or the wait fails.',
    async procedure(user, signal) {
      const agent = agentOf(api)
      const { text } = await drain(agent, user, id, { signal })
      return { result: 'done', lines: [text, ...(await leftBehindLines(agent, name))] }
    },
  }
}

export function forgetQuestion(api: Api, node: string): Question {
  return {
    title: `Forget ${node}`,
    says: 'Projects stop waiting for it, so make sure that it is off and not only cut off.',
    verb: 'Forget',
    procedure: async (user) => ({ result: 'done', lines: await forget(agentOf(api), user, node) }),
  }
}

export function quorumQuestion(api: Api): Question {
  return {
    title: 'Regain the quorum',
    says: '',
    verb: 'Take over',
    procedure: async (user) => ({ result: 'done', lines: [(await regainQuorum(agentOf(api), user))[1]] }),
  }
}

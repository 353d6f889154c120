import { randomBytes } from 'node:crypto'
import type { FastifyReply } from 'fastify'
import { ProjectError } from '../../../../providers/projects/errors.ts'
import {
  restored,
  rolledBackWithData,
  takenOver,
} from '../../../../providers/projects/schedule/standby/commands.ts'
import { authorOf, nameIn } from '../../../http/base/api-requests.ts'
import { badRequest } from '../../../http/base/errors.ts'
import { leaderCall } from '../../../http/base/leader-call.ts'
import { clientSignal } from '../../../http/base/replies.ts'
import { refresh } from '../deploy/records.ts'
import type { ProjectRollbackRequest } from './answers.ts'
import type { ProjectCommand, ProjectsContext } from './context.ts'
import { projectAt } from './project-routes.ts'
import { chooseSnapshot, heldSnapshots, listSnapshots } from './snapshots.ts'
import type { DataRestoreRequest } from './standby-answers.ts'

/* Turns the requests takeover, restore and rollback with data into changes of the record. */

const newId = (): string => randomBytes(4).toString('hex')

export const takeover: ProjectCommand = (project, cluster) => takenOver(project, newId(), cluster)

export async function restore(
  context: ProjectsContext,
  body: DataRestoreRequest,
  reply: FastifyReply,
): Promise<ProjectCommand> {
  if ((body.snapshot === undefined) === (body.atMs === undefined))
    throw badRequest('give either snapshot or atMs')
  const listing = await listingFor(context, reply)
  return (project, cluster) =>
    restored(
      project,
      { id: newId(), snapshot: chooseSnapshot(project, listing, body, cluster.nowMs) },
      cluster,
    )
}

export async function rollbackWithData(
  context: ProjectsContext,
  { to, snapshot }: ProjectRollbackRequest,
  reply: FastifyReply,
): Promise<ProjectCommand> {
  const listing = await listingFor(context, reply)
  return (project, cluster) => {
    const order = { id: newId(), to, by: authorOf(reply.request), snapshots: heldSnapshots(project, listing) }
    const next = rolledBackWithData(project, order, cluster)
    if (snapshot !== undefined && snapshot !== next.move?.snapshot)
      throw new ProjectError(
        'PRJ_BUSY',
        'the project has changed meanwhile, so nothing was rolled back; try again',
      )
    return next
  }
}

async function listingFor(context: ProjectsContext, reply: FastifyReply): ReturnType<typeof listSnapshots> {
  await refresh(context, leaderCall(reply))
  return listSnapshots(context, projectAt(context, nameIn(reply.request)), clientSignal(reply))
}

import { Type } from 'typebox'
import { warningsOf } from '../../cluster/settings/effective.ts'
import { HttpError } from '../base/errors.ts'
import type { HttpContext } from '../collaborators.ts'
import type { RouteTable } from '../route-table.ts'

const ReloadSchema = Type.Object({
  changed: Type.Array(Type.String({ description: 'A setting that differed from the one in force' })),
  needsRestart: Type.Array(Type.String({ description: 'One of those that changes only with a restart' })),
  warnings: Type.Array(Type.String({ description: 'An overridden line, or a value that is not applied' })),
  problems: Type.Array(Type.String({ description: 'What is wrong with a service file' })),
})

/** A reload that tells what came of it, which the route of Consul does not. */
export function addReloadRoute(routes: RouteTable, { operations, files, settings }: HttpContext): void {
  routes.add({
    method: 'PUT',
    url: '/api/v1/reload',
    permission: 'agent:write',
    rules: 'own-copy',
    resource: 'own-node',
    summary: 'Read the configuration and the service files again.',
    responses: {
      200: { description: 'Reloaded', json: ReloadSchema },
      409: 'The configuration has mistakes, one in each line; nothing was changed',
    },
    answer: async () => {
      const { changed, needsRestart } = await operations.reload().catch((error: Error) => {
        throw new HttpError('HTTP_REFUSED', 409, error.message)
      })
      const warnings = warningsOf(settings.node.effective)
      return { changed, needsRestart, warnings, problems: files?.()?.problems ?? [] }
    },
  })
}

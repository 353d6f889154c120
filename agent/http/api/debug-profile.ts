import { Type } from 'typebox'
import { parseGoDuration } from '../../../runtime/duration.ts'
import { badRequest, HttpError } from '../base/errors.ts'
import { firstParam } from '../base/query.ts'
import { clientSignal } from '../base/replies.ts'
import { query } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import type { RouteTable } from '../route-table.ts'

const DURATION_MS_MIN = 100
const DURATION_MS_MAX = 60_000
/** To start a profile, V8 walks the whole heap in one pause. A leader that pauses for a second can cause an election. */
const HEAP_MIB_MAX = 256

const ProfileSchema = Type.Object({
  node: Type.String(),
  pauseMs: Type.Integer({ description: 'How long the agent stood still while the profiler started' }),
  profile: Type.Unknown({ description: 'The contents of a .cpuprofile file' }),
})

/** A CPU profile of the agent that is asked. */
export function addProfileRoute(routes: RouteTable, context: HttpContext): void {
  let isRecording = false
  routes.add({
    method: 'PUT',
    url: '/api/v1/debug/profile',
    permission: 'operator:write',
    rules: 'own-copy',
    summary:
      'Record a CPU profile of this agent. It ends early if the client disconnects or the agent stops.',
    query: query({ duration: 'Required: from 100ms to 1m' }),
    responses: {
      200: { description: 'The profile', json: ProfileSchema },
      400: 'The duration is missing or out of range',
      409: 'Another profile is being recorded, or the heap is too large',
    },
    async answer(request, reply) {
      const durationMs = durationOf(firstParam(request.query, 'duration') ?? '')
      const refusal = isRecording ? 'another profile is being recorded; try again in a minute' : heapRefusal()
      if (refusal !== null) throw new HttpError('HTTP_REFUSED', 409, refusal)
      const signal = AbortSignal.any([clientSignal(reply), context.parking.closing])
      isRecording = true
      try {
        const { recordCpuProfile } = await import('../../telemetry/cpu-profile.ts')
        return { node: context.config.node.name, ...(await recordCpuProfile(durationMs, signal)) }
      } finally {
        isRecording = false
      }
    },
  })
}

function durationOf(text: string): number {
  try {
    const ms = parseGoDuration(text)
    if (ms >= DURATION_MS_MIN && ms <= DURATION_MS_MAX) return ms
  } catch {
    // The refusal below also covers a text that is no duration.
  }
  throw badRequest('?duration must be from 100ms to 1m, such as 10s')
}

function heapRefusal(): string | null {
  const mib = Math.ceil(process.memoryUsage().heapUsed / 2 ** 20)
  if (mib <= HEAP_MIB_MAX) return null
  return `the heap has ${mib} MiB, and above ${HEAP_MIB_MAX} MiB a profile would pause the agent for too long; send the report without it`
}

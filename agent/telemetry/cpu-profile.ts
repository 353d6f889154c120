import type { Profiler } from 'node:inspector'
import { Session } from 'node:inspector/promises'
import { pause } from '../../runtime/wait.ts'

const SAMPLE_MICROSECONDS = 5000

interface CpuRecording {
  /** How long the process stood still while the profiler started. */
  readonly pauseMs: number
  /** The contents of a .cpuprofile file. */
  readonly profile: Profiler.Profile
}

/**
 * Samples the stack of the main thread for `durationMs`, or until the signal aborts. The session stays inside the process and opens
 * no port. `v8.startCpuProfile` would be shorter, but it writes invalid JSON if a name has a quote or a backslash.
 */
export async function recordCpuProfile(durationMs: number, signal: AbortSignal): Promise<CpuRecording> {
  const session = new Session()
  const began = performance.now()
  session.connect()
  try {
    await session.post('Profiler.enable')
    await session.post('Profiler.setSamplingInterval', { interval: SAMPLE_MICROSECONDS })
    await session.post('Profiler.start')
    const pauseMs = Math.round(performance.now() - began)
    await pause(durationMs, signal)
    const { profile } = await session.post('Profiler.stop')
    // V8 names a regular expression by its pattern, which may be built from what users wrote.
    for (const { callFrame } of profile.nodes)
      if (callFrame.functionName.startsWith('RegExp: ')) callFrame.functionName = '(regular expression)'
    return { pauseMs, profile }
  } finally {
    session.disconnect()
  }
}

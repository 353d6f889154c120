/* Adds the fields that releases up to 0.7.0 have stated only in a sentence. `shapes.ts` applies this to each entry that it reads. */

import type { Endpoint, HealthCheck } from './types.ts'

/** Returns the fields that the notes of an older agent's check stand for. */
export function fieldsInOldNotes(notes: unknown): Pick<HealthCheck, 'isSetAside'> {
  return notes === 'Its project sends the requests to another version.' ? { isSetAside: true } : {}
}

/** Returns the fields that the problem of an older agent's endpoint stands for. */
export function fieldsInOldProblem(problem: string): Pick<Endpoint, 'loopback' | 'isUnpublished'> {
  const [, host, port] = /^port \S+ is published on (\S{1,45}):(\d{1,5}),/.exec(problem) ?? []
  if (host !== undefined && Number(port) < 2 ** 16) return { loopback: { host, port: Number(port) } }
  return /^port \S+ is not published: publish it$/.test(problem) ? { isUnpublished: true } : {}
}

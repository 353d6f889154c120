import { type Static, Type } from 'typebox'
import { nullable } from '../../../http/base/schemas.ts'

const HostSchema = Type.Object({
  node: Type.String(),
  state: Type.String({
    description:
      'seen; no-traefik (none polls its agent); not-found (none answers a handshake); old-release; silent (its agent gave no answer)',
  }),
  places: Type.Array(Type.String(), { description: 'Where its Traefik answers, or where it was looked for' }),
})

export const HealthSchema = Type.Object({
  hosts: Type.Array(HostSchema),
  certificates: Type.Array(
    Type.Object({
      id: Type.String(),
      end: nullable(
        Type.String({ description: 'far, near, late, urgent, over; null if nobody would notice its end' }),
      ),
      isRenewed: Type.Boolean(),
      servedBy: Type.Array(Type.String(), { description: 'Nodes whose Traefik has shown it' }),
      notServedBy: Type.Array(Type.String(), { description: 'Those that show another for one of its names' }),
    }),
  ),
})

const ResultSchema = Type.Object({
  node: Type.String(),
  serves: Type.String({
    description:
      "cluster; own or invalid (another certificate); default (Traefik's); none; passed (TCP passthrough); failed (no handshake)",
  }),
  fingerprint: nullable(Type.String()),
  issuer: nullable(Type.String()),
  notAfter: nullable(Type.String()),
  problem: nullable(Type.String({ description: 'Why a client would refuse it' })),
})

export const CheckSchema = Type.Object({
  hosts: Type.Array(HostSchema),
  names: Type.Array(
    Type.Object({
      name: Type.String(),
      certificate: nullable(Type.String({ description: "Id of the cluster's certificate for it" })),
      results: Type.Array(ResultSchema, { description: 'One for each host that is `seen`' }),
    }),
  ),
  triable: Type.Array(Type.String(), {
    description:
      'What the cluster would order for these names, failing orders first; empty while ordering is off',
  }),
})

const PROBLEM = { code: Type.String(), message: Type.String() }

export const TrialSchema = Type.Object({
  trials: Type.Array(
    Type.Object({
      name: Type.String(),
      challenge: nullable(Type.String({ description: 'http-01, dns-01' })),
      isStaged: Type.Boolean({ description: 'A staging CA has validated the name too' }),
      problem: nullable(
        Type.Object({
          ...PROBLEM,
          also: Type.Optional(
            Type.Object(PROBLEM, { description: 'Why the other type of challenge did not work either' }),
          ),
        }),
      ),
    }),
  ),
})

/** A host, and whether its Traefik could be looked at. */
export type CheckedHost = Static<typeof HostSchema>
/** What one host serves for one name. */
export type NameCheckResult = Static<typeof ResultSchema>
export type HealthAnswer = Static<typeof HealthSchema>
export type CheckAnswer = Static<typeof CheckSchema>
export type TrialAnswer = Static<typeof TrialSchema>

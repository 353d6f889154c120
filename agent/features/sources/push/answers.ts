import { type Static, Type } from 'typebox'

const Count = Type.Integer({ minimum: 0 })

export const PushTerms = Type.Object({
  bytesMax: Type.Integer({ description: 'The most that the files may hold together' }),
  pages: Type.Array(Type.String(), {
    description: 'The pages of the current manifest, which need not be sent',
  }),
})
export type PushTerms = Static<typeof PushTerms>

export const PushPlan = Type.Object({
  added: Count,
  changed: Count,
  removed: Count,
  changes: Type.Array(
    Type.Object({ path: Type.String(), change: Type.Enum(['added', 'changed', 'removed']) }),
    { description: 'The first of them' },
  ),
  missing: Type.Array(Type.String(), { description: 'The hashes of the files that this host lacks' }),
})
export type PushPlan = Static<typeof PushPlan>

export const PushAnswer = Type.Object({ result: Type.Enum(['added', 'changed', 'unchanged']) })
export type PushAnswer = Static<typeof PushAnswer>

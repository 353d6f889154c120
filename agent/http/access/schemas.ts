import { type TProperties, type TSchema, Type } from 'typebox'

const Text = Type.String()
const Texts = Type.Array(Text)
const Links = Type.Array(some({ ID: Text, Name: Text }))
const COMMON = { Description: Text, Hash: Text, CreateIndex: Type.Integer(), ModifyIndex: Type.Integer() }
const GRANTS = {
  Policies: Links,
  ServiceIdentities: Type.Array(Type.Object({ ServiceName: Text, Datacenters: Type.Optional(Texts) })),
  NodeIdentities: Type.Array(Type.Object({ NodeName: Text, Datacenter: Text })),
}

/** The records of Consul's ACL API, as they are sent and answered. */
export const SCHEMAS = {
  policy: some({ ID: Text, Name: Text, Rules: Text, Datacenters: Texts, ...COMMON }),
  role: some({ ID: Text, Name: Text, ...GRANTS, ...COMMON }),
  token: some({
    AccessorID: Text,
    SecretID: Type.String({
      description:
        'Shown when the token is made, and `<hidden>` afterwards, unless `access.keep_secrets` is on',
    }),
    ...GRANTS,
    Roles: Links,
    Local: Type.Boolean(),
    ExpirationTTL: Text,
    ExpirationTime: Text,
    CreateTime: Text,
    ...COMMON,
  }),
}

/** An object of which every field may be missing. */
export function some(fields: TProperties): TSchema {
  return { type: 'object', properties: fields }
}

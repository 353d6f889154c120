// @long: run by `npm run test:long`

import t from 'tap'
import { fc } from '../../fast-check.ts'
import { BINARY_RECORD_PROPERTIES } from './binary-records.ts'
import { CATALOG_PROPERTIES, floodCatalog, hurtCatalog } from './catalog.ts'
import { CERTIFICATE_PROPERTIES } from './certificates.ts'
import { DNS_WRITER_PROPERTIES } from './dns-writers.ts'
import { FILE_PROPERTIES } from './files.ts'
import { JOINING_PROPERTIES } from './joining.ts'
import { MESH_PROPERTIES } from './mesh.ts'
import { FACT_PROPERTIES } from './node-facts.ts'
import { hurtLeader } from './proposals.ts'
import { REGISTRATOR_PROPERTIES } from './registrator.ts'
import { RULE_PROPERTIES } from './rules.ts'
import { STATE_PROPERTIES } from './state.ts'
import { TEXT_PROPERTIES } from './texts.ts'
import { TRAEFIK_PROPERTIES } from './traefik.ts'
import { TUNNEL_PROPERTIES } from './tunnels.ts'

const SEED = 20_261_121
const RUNS = 250
/** Each makes keys, signatures and a store. */
const RUNS_SIGNED = 100

for (const { name, property } of [
  ...STATE_PROPERTIES,
  ...BINARY_RECORD_PROPERTIES,
  ...TEXT_PROPERTIES,
  ...MESH_PROPERTIES,
  ...JOINING_PROPERTIES,
  ...RULE_PROPERTIES,
  ...DNS_WRITER_PROPERTIES,
  ...FACT_PROPERTIES,
  ...FILE_PROPERTIES,
  ...CERTIFICATE_PROPERTIES,
  ...TRAEFIK_PROPERTIES,
  ...REGISTRATOR_PROPERTIES,
  ...TUNNEL_PROPERTIES,
]) {
  t.test(name, async () => {
    await fc.assert(property, { seed: SEED, numRuns: RUNS })
  })
}

for (const { name, property } of CATALOG_PROPERTIES) {
  t.test(name, async () => {
    await fc.assert(property, { seed: SEED, numRuns: RUNS_SIGNED })
  })
}

t.test('a leader refuses spoiled proposals and goes on', async () => {
  await hurtLeader({ seed: SEED, numRuns: RUNS })
})

t.test('a catalog goes on beside a member that says whatever it likes', async () => {
  await hurtCatalog({ seed: SEED, numRuns: RUNS_SIGNED })
})

t.test('what cannot be taken leaves nothing behind', async () => {
  floodCatalog({ messages: 500, bytesMax: 1024 * 1024 })
})

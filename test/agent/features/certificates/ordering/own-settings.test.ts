import { join } from 'node:path'
import t from 'tap'
import {
  fitnessMeta,
  orderingPolicy,
} from '../../../../../agent/features/certificates/ordering/eligibility.ts'
import { readOrderSettings } from '../../../../../agent/features/certificates/ordering/own-settings.ts'
import {
  type CertificatesOptions,
  LETS_ENCRYPT,
} from '../../../../../agent/features/certificates/settings.ts'
import type { Member } from '../../../../../discovery/membership/types.ts'
import { memoryStore } from '../../../../providers/certificates/memory-store.ts'
import { makeCa } from '../../../../providers/certificates/test-ca.ts'
import { loadConfig } from '../../../tables.ts'

const { root } = makeCa()
const folder = t.testdir({ root, hmac: 'c2VjcmV0\n', words: 'a secret in words' })
const OPTIONS = {
  email: 'ops@example.com',
  directory: 'https://ca.test/directory',
  stagingDirectory: null,
  caFile: null,
  eabKeyId: null,
  eabKeyFile: null,
} as CertificatesOptions

function read(
  options: Partial<CertificatesOptions>,
  store: Parameters<typeof readOrderSettings>[1]['store'] = memoryStore().store,
) {
  return readOrderSettings({ ...OPTIONS, ...options }, { node: 'n1', store })
}

t.test('the files are read, and only one CA has a staging CA by default', async (t) => {
  t.equal(await read({ email: null, caFile: '/missing' }), null)
  t.match(await read({ caFile: join(folder, 'root'), eabKeyId: 'kid', eabKeyFile: join(folder, 'hmac') }), {
    roots: root.trim(),
    externalAccount: { keyId: 'kid', hmacKey: 'c2VjcmV0' },
    stagingDirectory: null,
    problem: null,
  })
  t.match(await read({ directory: LETS_ENCRYPT }), { stagingDirectory: /acme-staging/ })
})

t.test('what keeps a node from ordering is named, without the content of a file', async (t) => {
  const faults: readonly (readonly [Partial<CertificatesOptions>, RegExp])[] = [
    [
      { caFile: join(folder, 'missing') },
      /^n1 cannot use certificates.ca_file: ".*" cannot be read \(ENOENT\)$/,
    ],
    [{ caFile: join(folder, 'hmac') }, /" has no certificate in PEM$/],
    [{ eabKeyId: 'kid', eabKeyFile: join(folder, 'words') }, /" is not one key in base64url$/],
    [{ eabKeyId: 'kid' }, /eab_key_file: it is unset/],
  ]
  for (const [options, message] of faults)
    t.match(await read(options), { problem: { code: 'order-file-unusable', message } })
  const { store: keyless, secrets } = memoryStore()
  secrets.canStore = false
  t.match(await read({}, keyless), { problem: { code: 'order-needs-cluster-key' } })
})

t.test('the lease belongs among the fittest living nodes, and never to an earlier release', async (t) => {
  const fit = { settings: { problem: null }, hasLocked: false, seesRouters: true }
  const metas = {
    fit: fitnessMeta(fit),
    blind: fitnessMeta({ ...fit, seesRouters: false }),
    locked: fitnessMeta({ ...fit, hasLocked: true }),
    unable: fitnessMeta({ ...fit, settings: { problem: { code: '', message: '' } } }),
    earlier: {},
  }
  const candidates = (dead: readonly string[], draining: readonly string[] = []) => {
    const members = Object.entries(metas).map(
      ([id, meta]) => ({ id, meta, status: dead.includes(id) ? 'failed' : 'alive' }) as Member,
    )
    const membership = { local: () => members[3] as Member, members: () => members }
    const ids = orderingPolicy({ membership, status: () => ({ cordoned: [], draining }) }).among?.ids() ?? []
    return [...ids].filter((id) => !dead.includes(id) && !draining.includes(id))
  }
  t.same(candidates([]), ['fit'])
  t.same(candidates([], ['fit']), ['blind'])
  t.same(candidates(['fit', 'blind']), ['locked'])
  t.same(candidates(['fit', 'blind', 'locked']), ['unable'])
  t.same(candidates(['fit', 'blind', 'locked', 'unable']), [])
})

t.test('a public staging CA cannot be the directory', async (t) => {
  const load = (name: string, url: string) =>
    loadConfig({ file: null, flags: {}, env: { [`CONSTELLATION_CERTIFICATES_${name}`]: url }, hostname: 'h' })
  const staging = 'https://acme-staging-v02.api.letsencrypt.org/directory'
  for (const url of [staging, 'https://dv.acme-v02.test-api.pki.goog/directory'])
    t.throws(() => load('DIRECTORY', url), { message: /is a staging CA.*certificates check/ })
  t.doesNotThrow(() => load('DIRECTORY', 'https://ca.staging.example.com/directory'))
  t.doesNotThrow(() => load('STAGING_DIRECTORY', staging))
})

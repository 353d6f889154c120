import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Value } from 'typebox/value'
import { ListSchema } from '../../../../agent/features/certificates/manage/list.ts'
import { ConsensusError } from '../../../../consensus/errors.ts'
import { bindFile, lacksMounts } from '../../../bind-file.ts'
import { authority, EXPIRED, inDays, quotesKey, server } from '../../../providers/certificates/import/pki.ts'
import { runInProcess } from '../../cli/run.ts'
import { commanded, orderFor } from './commanded.ts'
import { SECRET } from './managed.ts'

const ca = authority('Issuing')
const a = server('a.example.com', ca)
const noLeader = () => Promise.reject(new ConsensusError('CST_NO_LEADER', 'no leader'))

t.test('list', async (t) => {
  const problem = { code: 'acme-refused', message: 'the CA said no' }
  const orders = [
    orderFor('a.example.com', { state: 'valid', coveredBy: ['a.example.com'], renewAt: inDays(60) }),
    orderFor('new.example.com', { state: 'failing', failures: 2, problem, nextAttemptAt: inDays(1 / 24) }),
    orderFor('x.example.org', {
      state: 'ordering',
      challenge: 'dns-01',
      coveredBy: ['*.example.org'],
      renewAt: inDays(-1),
    }),
  ]
  const { run, put, secrets, app } = await commanded(t, {
    ordering: { orders: async () => orders, forget: async () => [] },
  })
  put(a, 'https://ca.test/dir')
  put(server('*.example.org', ca, { notBefore: inDays(-80), notAfter: inDays(10) }))
  put(server('old.example.org', ca, EXPIRED))
  secrets.locked.add('certificate/lost.example.com')
  const { out, err } = await run([])
  t.same(
    out
      .replace(/\d{4}-\d\d-\d\d, /g, '')
      .split('\n')
      .map((line) => line.split(/ {2,}/).join(' | ')),
    [
      'NAMES | STATE | EXPIRES | ISSUER | NEXT',
      '*.example.org | expiring | in 10 days | Issuing | ordering by dns-01',
      'a.example.com | valid | in 90 days | Issuing | renews in 60 days',
      'lost.example.com | locked | - | - | no cluster key of this node decrypts it; import it again, or remove it',
      'new.example.com | missing | - | - | failed, next try in 60 min: the CA said no',
      'old.example.org | expired, unused | 10 days ago | Issuing | imported; not renewed',
      '',
    ],
  )
  t.equal(err, '')
  const json = (await run(['list', '--json'])).out
  t.same([[...Value.Errors(ListSchema, JSON.parse(json))], quotesKey(json, a.keyPem)], [[], false])
  t.match(
    (await run(['list', 'A.example.com.'])).out,
    /^certificate {2}a.example.com\n.*ordered at https:.*wanted by {4}router web/s,
  )
  t.match(JSON.parse((await run(['list', 'y.example.org', '--json'])).out).certificates, [
    { id: '*.example.org' },
  ])
  t.match((await run(['list', 'new.example.com'])).out, /after 2 failures.*the CA said no \(acme-refused\)/s)
  t.match(await run(['list', 'b.example.com']), { code: 1, err: /no certificate covers "b.example.com"/ })

  const env = { CONSTELLATION_HTTP_ADDR: app.listeningOrigin }
  const offered = await runInProcess(['__complete'], { env, input: 'constellation certificates remove ' })
  t.match(offered.out, /a\.example\.com.*lost\.example\.com/s, 'completion')

  secrets.refresh = noLeader
  t.match(await run(['list']), { code: 0, out, err: /no leader answers, so this is the copy of n1/ })
  secrets.isKnown = false
  t.match(await run(['list']), { code: 1, err: /No leader has told this node yet/ })
})

t.test('remove', async (t) => {
  const asked = new Set(['hand.example.com', 'kept.example.com'])
  const ordering = {
    orders: async () => [orderFor('a.example.com'), orderFor('soon.example.com')],
    forget: async (names: readonly string[]) => names.filter((name) => asked.delete(name)),
  }
  const { run, put, store, secrets, proposed } = await commanded(t, { ordering })
  put(a)
  put(server('*.example.org', ca))
  put(server('xn--mller-kva.example', ca))
  const first = put(server(['both.example.com', 'kept.example.com'], ca))
  const second = put(server(['both.example.com', 'two.example.com'], ca))
  const remove = (name: string) => run(['remove', name])
  t.match(await remove('both.example.com'), { code: 1, err: `give the id of one: ${first}, ${second}` })
  t.match(await remove('x.example.org'), { code: 1, err: /the one for "\*.example.org" covers it/ })
  t.match(await remove('a.exmaple.com'), { code: 1, err: /did you mean "a.example.com"/ })
  t.match(await remove('soon.example.com'), { code: 1, err: /take the name out of router web/ })
  t.equal(proposed.length, 0)
  t.equal((await remove(first)).out, `removed ${first}\nno certificate covers kept.example.com now\n`)
  t.ok(asked.has('kept.example.com'), 'the order for its successor stays')
  t.match((await remove('two.example.com')).out, `removed ${second}`)
  t.match((await remove('a.example.com')).out, /it will be ordered again, because it is wanted by router web/)
  t.equal((await remove('hand.example.com')).out, 'took back the order for hand.example.com\n')
  t.equal((await remove('Müller.example')).code, 0)
  t.same([...store.certificates.keys()], ['*.example.org'])
  secrets.locked.add('certificate/lost.example.com+0123456789')
  t.equal((await remove('lost.example.com')).code, 0)
  t.match(proposed.at(-1), {
    operations: [{ verb: 'delete', key: 'secrets/certificate/lost.example.com+0123456789' }],
  })
})

t.test('export', async (t) => {
  const { run, put, secrets } = await commanded(t)
  const folder = t.testdir({ secret: `${SECRET}\n`, wrong: 'another', out: {} })
  const [cert, key, ran] = [join(folder, 'out/cert'), join(folder, 'out/key'), join(folder, 'ran')]
  const secret = ['--secret-file', join(folder, 'secret')]
  const exported = (...more: string[]) => run(['export', 'a.example.com', ...secret, ...more])
  const toFiles = () => exported('--cert-file', cert, '--key-file', key, '--', 'touch', ran)
  const state = () => [cert, key].map((path) => [readFileSync(path, 'utf8'), statSync(path).mode & 0o777])
  const wildcard = server('*.example.com', ca)
  put(wildcard)
  put(server('a.example.com', ca, EXPIRED))
  t.equal((await exported()).out, wildcard.pem + wildcard.keyPem, 'what is served for the name')
  t.match(await run(['export', 'a.example.com', ...secret], { isTTY: true }), { code: 64, out: /^$/ })
  t.match(await exported('--secret-file', join(folder, 'wrong')), { code: 1, out: /^$/, err: /403/ })
  t.match(await exported('--secret-file', join(folder, 'none')), { code: 1, err: /ENOENT.*--secret-file/ })

  t.match(await toFiles(), { code: 0, out: `wrote     ${cert}\nwrote     ${key}\n` })
  t.same(state(), [
    [wildcard.pem, 0o644],
    [wildcard.keyPem, 0o600],
  ])
  rmSync(ran)
  const { ino } = statSync(key)
  chmodSync(key, 0o644)
  t.match(await toFiles(), { code: 0, out: `unchanged ${cert}\nunchanged ${key}\n` })
  t.same([statSync(key).ino, state()[1]?.[1], existsSync(ran)], [ino, 0o600, false])

  put(a)
  for (const paths of [
    [cert, join(folder, 'no/key')],
    [join(folder, 'no/cert'), key],
    [cert, folder],
  ] as const)
    t.match(await exported('--cert-file', paths[0], '--key-file', paths[1]), {
      code: 1,
      err: /cannot write the files/,
    })
  t.same(state().flat(), [wildcard.pem, 0o644, wildcard.keyPem, 0o600], 'neither changes unless both can')
  t.same(readdirSync(join(folder, 'out')), ['cert', 'key'])
  chmodSync(key, 0o640)
  secrets.refresh = noLeader
  t.match(await toFiles(), { code: 0, err: /no leader answers/ })
  t.same(
    [state(), existsSync(ran)],
    [
      [
        [a.pem, 0o644],
        [a.keyPem, 0o640],
      ],
      true,
    ],
  )

  t.match(await exported('--cert-file', cert, '--key-file', cert, '--', 'false'), {
    code: 1,
    err: /false failed \(exit code 1\)/,
  })
  t.same(state()[0], [a.pem + a.keyPem, 0o600], 'one file for both')

  await t.test('a container that binds the single file sees the export', { skip: lacksMounts }, async (t) => {
    const seen = await bindFile(t, cert)
    t.match(await toFiles(), { code: 0 })
    t.equal(seen(), a.pem)
  })
})

import { spawnSync } from 'node:child_process'
import t from 'tap'
import { failureOf } from '../../../providers/restic/complaints.ts'
import { multicastHostsOf } from '../../../providers/restic/logins.ts'
import { writeParts } from '../../../providers/restic/restore.ts'
import { ResticRunner } from '../../../providers/restic/runner.ts'
import { parseTarget } from '../../../providers/restic/target.ts'

t.test('a complaint is explained by its cause', async (t) => {
  const causes = [
    [
      'Cannot download file, download bandwidth or transaction (Class B) cap exceeded.',
      'DENIED',
      /daily cap/,
    ],
    ['Cannot upload files, storage cap exceeded.', 'FULL', /full/],
    ['Stat: The specified bucket does not exist', 'MISSING', /no repository/],
    ['decrypting blob 1a2b3c failed: ciphertext verification failed', 'DAMAGED', /next backup repairs/],
    ['ignoring error for /backup/a: nonce is invalid', 'DAMAGED', /next backup repairs/],
    ['Load(<data/1a2b3c>, 0, 0): <data/1a2b3c> does not exist', 'INCOMPLETE', /next backup repairs/],
    ['open /repository/data/1a/1a2b3c: no such file or directory', 'INCOMPLETE', /next backup repairs/],
    ['Unknown blob 1a2b3c', 'INCOMPLETE', /next backup repairs/],
    ['Fatal: config cannot be loaded: unsupported repository version', 'UNSUPPORTED', /too old/],
  ] as const
  for (const [line, code, message] of causes)
    t.match(failureOf([line]), { code: `RESTIC_${code}`, message }, line)
})

t.test('only a name of multicast DNS is resolved for the container', async (t) => {
  const resolve = async (name: string) =>
    name === 'off.local' ? Promise.reject(new Error('unknown')) : '10.0.0.9'
  const targets = [
    'me@nas.local:/b',
    's3:http://nas.local:9000/b',
    'me@nas.example:/b',
    'me@off.local:/b',
    'n3',
  ]
  t.same(await Promise.all(targets.map((each) => multicastHostsOf(parseTarget(each), resolve))), [
    ...[['nas.local:10.0.0.9'], ['nas.local:10.0.0.9']],
    ...[[], [], []],
  ])
})

// A test cannot turn SELinux on, so the container is replaced by the lines that restic 0.17 prints there.
t.test(
  'a restore passes if restic has failed only at the labels of SELinux',
  { skip: spawnSync('restic', ['version']).error && 'restic is missing' },
  async (t) => {
    const errorAt = (name: string) =>
      `ignoring error for /backup/a: xattr.LRemove /tmp/restore/backup/a ${name}: permission denied`
    const cache = t.testdir()
    const restore = (...lines: string[]) => {
      const run = async (_order, { onComplaint }) => {
        for (const line of lines) onComplaint(line)
        return 1
      }
      const runner = new ResticRunner('n1', cache, { run }, () => Promise.reject(new Error('unused')))
      const access = { address: 's3:http://127.0.0.1:1/b', name: 'shop', password: 'p', credential: 'id:key' }
      const parts = [{ place: { volume: 'v' }, path: 'a' }]
      return writeParts(
        (call) => runner.run(access, call, new AbortController().signal),
        'id',
        parts,
        () => {},
      )
    }
    const label = errorAt('security.selinux')
    await t.resolves(restore(label, label, 'Fatal: There were 2 errors'))
    await t.rejects(restore(label, errorAt('user.note'), 'Fatal: There were 2 errors'), /user\.note/)
    await t.rejects(restore(label, 'Fatal: There were 2 errors'), /2 errors/)
  },
)

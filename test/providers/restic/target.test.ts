import t from 'tap'
import { s3Login } from '../../../providers/restic/logins.ts'
import { parseTarget } from '../../../providers/restic/target.ts'

t.test('each spelling of a target has one canonical form', async (t) => {
  for (const [written, kind, address] of [
    ['n3', 'peer', 'n3'],
    ['s3:/mnt//usb/', 'peer', 's3:/mnt/usb'],
    ['n3:/mnt/a:b@c', 'peer', 'n3:/mnt/a:b@c'],
    [' /mnt/my nas/ ', 'path', '/mnt/my nas'],
    ['s3://bucket/a/', 's3', 's3:https://s3.amazonaws.com/bucket/a'],
    ['s3:S3.example.com:443/bucket', 's3', 's3:https://s3.example.com/bucket'],
    ['s3:http://[::1]:9000/bucket', 's3', 's3:http://[::1]:9000/bucket'],
    ['me@nas:/srv/', 'sftp', 'sftp:me@nas:/srv'],
    ['me@nas:~/backups', 'sftp', 'sftp:me@nas:backups'],
    ['sftp://me@nas:22//srv', 'sftp', 'sftp:me@nas:/srv'],
    ['sftp://me@[::1]:23/backups', 'sftp', 'sftp://me@[::1]:23/backups'],
  ] as const) {
    const target = parseTarget(written)
    t.same([target.kind, target.address], [kind, address], written)
    t.same(parseTarget(address), target)
  }
})

t.test('unclear targets and passwords are refused', async (t) => {
  const unclear = [
    '',
    './here',
    'n3:usb',
    '/a/../b',
    '/a\nb',
    's3://my.host/bucket',
    's3:https://host',
    'https://host/bucket',
    'sftp:nas:/srv',
    'me@nas:2222/srv',
    'me@-o:/srv',
    'sftp://me@nas:70000//srv',
  ]
  for (const text of unclear)
    t.throws(() => parseTarget(text), { code: 'RESTIC_INVALID' }, JSON.stringify(text))
  for (const text of [
    'sftp://me:sesame@nas//srv',
    'me:sesame@nas:/srv',
    's3:https://id:sesame/x@host/bucket',
  ])
    t.throws(() => parseTarget(text), { message: /^(?!.*sesame).*password/ }, text)
})

t.test('the keys for S3 are one line, or the variables of AWS', async (t) => {
  const envOf = (credential: string | null): unknown =>
    s3Login('s3:https://host/bucket', { address: '', name: 'shop', password: '', credential, hostKey: null })
      .env
  const profile = '[default]\r\naws_access_key_id = id\r\naws_secret_access_key = k/+=\r\n'
  for (const text of ['id:k/+=\n', profile, 'export AWS_ACCESS_KEY_ID="id"\nAWS_SECRET_ACCESS_KEY=k/+='])
    t.has(envOf(text), { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'k/+=' })
  for (const text of [null, 'key', profile + profile]) t.throws(() => envOf(text), { code: 'RESTIC_INVALID' })
})

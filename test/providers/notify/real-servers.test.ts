import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import t, { type Test } from 'tap'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import type { ReceiverOptions } from '../../../providers/notify/options.ts'
import { queueOf, retryOf } from '../../../providers/notify/outbox/queue.ts'
import { fresh, put } from '../../../providers/notify/outbox/records.ts'
import { deliverWithPeers, receiversMeta } from '../../../providers/notify/peers.ts'
import { deliver } from '../../../providers/notify/receivers/deliver.ts'
import { FakeMembership } from '../../discovery/catalog/fixtures.ts'
import { reservePorts } from '../../real/ports.ts'
import { until } from '../../until.ts'
import { fakeReceivers, SECRET } from './fake-receivers.ts'
import { Bench, HOSTILE, messageOf, NEVER, optionsOf } from './fixtures.ts'

const PYTHON = '/usr/bin/python3'
const END = messageOf('m2', { type: 'resolved', thread: 'm1' })
const works = (program: string, ...args: string[]) => spawnSync(program, args).status === 0
const sendTo = (section: object, message = messageOf('m1')) =>
  deliver(optionsOf(section).receivers[0] as ReceiverOptions, message, NEVER)
const jsonLines = (text: string) =>
  text
    .split('\n')
    .filter((line) => line.startsWith('{'))
    .map((line) => JSON.parse(line))

/** Starts a server for the time of the test. Answers how to read its output. */
function serve(t: Test, program: string, args: readonly unknown[]): () => string {
  const child = spawn(program, args.map(String), { stdio: ['ignore', 'pipe', 'ignore'], timeout: 60_000 })
  t.teardown(() => void child.kill('SIGKILL'))
  const chunks: Buffer[] = []
  child.stdout.on('data', (chunk) => chunks.push(chunk))
  return () => Buffer.concat(chunks).toString()
}

const hasSmtp = works(PYTHON, '-c', 'import aiosmtpd') && works('openssl', 'version')

t.test(
  'e-mail through aiosmtpd',
  { skip: !hasSmtp && 'python3-aiosmtpd or openssl is missing' },
  async (t) => {
    const { file } = await fakeReceivers(t)
    const ports = reservePorts()
    const trusted = getCACertificates()
    t.teardown(() => {
      ports.release()
      setDefaultCACertificates(trusted)
    })
    const [plain, starttls, tls] = [await ports.next(), await ports.next(), await ports.next()]
    const request =
      'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=mail -addext subjectAltName=IP:127.0.0.1'
    const pem = execFileSync('openssl', request.split(' '), { encoding: 'utf8', stdio: 'pipe' })
    const out = serve(t, PYTHON, [
      join(import.meta.dirname, 'smtp-server.py'),
      file('pem', pem),
      SECRET,
      plain,
      starttls,
      tls,
    ])
    await until(() => out().includes('ready'))
    const via = (scheme: string, port: number, more = {}) => ({
      email: {
        url: `${scheme}://127.0.0.1:${port}`,
        from: 'agent@example.com',
        to: 'a@example.com,b@example.com',
        ...more,
      },
    })
    const login = (password: string) => ({ user: 'me', password_file: file('password', password) })

    t.match((await sendTo(via('smtp', starttls, login(SECRET))))?.message, 'certificate')
    t.match((await sendTo(via('smtps', tls)))?.message, 'certificate')
    t.match((await sendTo(via('smtp', plain, login(SECRET))))?.message, 'STARTTLS failed')
    setDefaultCACertificates([pem.slice(pem.indexOf('-----BEGIN CERT'))])
    t.equal(
      (await sendTo(via('smtp', starttls, login('wrong'))))?.message,
      'the server refused the user or the password (535)',
    )
    t.equal((await sendTo(via('smtp', await ports.next())))?.code, 'NTF_UNREACHABLE')

    t.equal(await sendTo(via('smtp', starttls, login(SECRET))), null)
    t.equal(await sendTo(via('smtps', tls), END), null)
    t.equal(
      await sendTo(via('smtp+plain', plain), messageOf('m3', { title: 'a\r\nBcc: c@example.com' })),
      null,
    )
    const [first, end, third] = await until(() => jsonLines(out()).length === 3 && jsonLines(out()))
    t.match(first, {
      Subject: `[home] ${HOSTILE}`,
      text: HOSTILE,
      'Content-Type': 'text/plain',
      'Message-ID': '<m1@example.com>',
    })
    t.same([end['In-Reply-To'], third.Bcc], ['<m1@example.com>', undefined])
    t.match(
      (await sendTo(via('smtp+plain', plain, { to: 'a@example.com,nobody@example.com' })))?.message,
      '1 of 2 recipients',
    )
    const sendPlain = (to: string) => sendTo(via('smtp+plain', plain, { to }))
    t.equal((await sendPlain('nobody@example.com'))?.code, 'NTF_REJECTED', '550 for all is final')

    await t.test('a node that sends for another tells whom it has reached', async (t) => {
      const to = 'a@x.test,full@x.test'
      const membership = new FakeMembership('n1')
      const working = optionsOf(via('smtp+plain', plain, { to })).receivers
      const cutOff = optionsOf(via('smtp+plain', await ports.next(), { to })).receivers[0] as ReceiverOptions
      membership.set('n2', { meta: receiversMeta(working) })
      let answer: Parameters<NodeReports['offer']>[1]
      const reports: Pick<NodeReports, 'ask' | 'offer'> = {
        offer(_, given) {
          answer = given
        },
        ask: async (node, _, question) => answer(question, node, NEVER),
      }
      const send = deliverWithPeers(working, { membership, reports })
      const error = await send(cutOff, messageOf('p'), NEVER)
      t.strictSame([error?.code, error?.reached], ['NTF_DEFERRED', ['a@x.test']])
      t.strictSame((await send(cutOff, { ...messageOf('p'), reached: ['a@x.test'] }, NEVER))?.reached, [])
    })

    await t.test('a recipient who is put off gets the mail later, and holds up nobody', async (t) => {
      const bench = new Bench(
        via('smtp+plain', plain, { to: 'A@X.test,grey@x.test,full@x.test,nobody@x.test' }),
      )
      const { store, clock } = bench.context
      bench.replaceSender({ deliver })
      for (const id of ['q1', 'q2']) await store.write([put(fresh('email', messageOf(id), clock.wall()))])
      await bench.run(1)
      bench.replaceSender({ deliver })
      await bench.run(9)
      await store.write(retryOf(await store.read(), { id: 'q2' }, clock.wall()).changes)
      await bench.run(1)
      await sendPlain('last@x.test')
      await until(() => out().includes('last@x.test'))
      t.strictSame(
        jsonLines(out())
          .filter((mail) => mail['Message-ID'].startsWith('<q'))
          .map((mail) => `${mail['Message-ID']} ${mail.recipients}`),
        [
          '<q1@example.com> A@x.test',
          '<q2@example.com> A@x.test,grey@x.test',
          '<q1@example.com> grey@x.test',
        ],
      )
      const { messages, receivers } = queueOf(await store.read(), ['email'])
      t.strictSame(
        messages.map(({ state, attempts }) => `${state} ${attempts}`),
        ['due 2', 'due 3'],
      )
      t.match(receivers[0], { state: 'failing', error: '2 of 4 recipients (452, 550)' })
    })
  },
)

t.test(
  'ntfy takes the end in place of the problem',
  { skip: !works('ntfy', 'serve', '--help') && 'the ntfy server is missing' },
  async (t) => {
    const { file } = await fakeReceivers(t)
    const ports = reservePorts()
    t.teardown(() => ports.release())
    const address = `127.0.0.1:${await ports.next()}`
    serve(t, 'ntfy', ['serve', '--config', file('server.yml', `listen-http: "${address}"`)])
    await until(async () => (await fetch(`http://${address}/v1/health`)).ok)
    const ntfy = { url_file: file('topic', `http://${address}/${SECRET}`) }
    for (const message of [
      messageOf('m1'),
      END,
      messageOf('m3', { title: '"'.repeat(300), text: '"'.repeat(7000) }),
      messageOf('m4', { title: '=?utf-8?q?x?=', text: '\x01'.repeat(3000) }),
    ])
      t.equal(await sendTo({ ntfy }, message), null)
    t.match(jsonLines(await (await fetch(`http://${address}/${SECRET}/json?poll=1`)).text()), [
      { sequence_id: 'm1', priority: 4, title: `[home] ${HOSTILE}`, message: `${HOSTILE}\nid m1` },
      { sequence_id: 'm1', priority: 2 },
      { message: /…\nid m3$/ },
      { title: 'utf-8?q?x' },
    ])
  },
)

import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { probeDocker } from '../../../../discovery/health/probes/docker-probe.ts'
import { ProbeTimeoutError } from '../../../../discovery/health/probes/probe.ts'
import { LocalEngine } from '../../../world/local-engine.ts'
import { SOCKET } from '../../../world/programs/docker/daemon.ts'
import { t } from '../../../world/tap.ts'

function run(
  container: string,
  { signal = new AbortController().signal, outputMax = 4096, path = SOCKET } = {},
) {
  const kind = { type: 'docker' as const, container, shell: '', args: ['check'] }
  return probeDocker(kind, path, { signal, timeoutMs: 5_000, outputMax })
}

/** A frame of the stream: 1 = output, 2 = error output. */
function frame(stream: number, text: string): Buffer {
  const header = Buffer.from([stream, 0, 0, 0, 0, 0, 0, 0])
  header.writeUInt32BE(Buffer.byteLength(text), 4)
  return Buffer.concat([header, Buffer.from(text)])
}

t.test('a check asks the engine it was given, whatever DOCKER_HOST says', async (t) => {
  await LocalEngine.start()
  process.env.DOCKER_HOST = 'tcp://127.0.0.1:1'
  t.match(await run('gone'), { status: 'critical', output: /No such container/ })
  t.equal(process.env.DOCKER_HOST, 'tcp://127.0.0.1:1', 'and leaves it as it is')
})

t.test('the exit code decides, and of a long output the end is kept', async (t) => {
  const local = await LocalEngine.start()
  await local.run('web')
  for (const [code, status] of ['passing', 'warning', 'critical'].entries()) {
    local.check = { code, out: 'out ü\n' }
    t.same(await run('web'), { status, output: 'out ü\n' })
  }
  local.check.out = `${'x'.repeat(100_000)}end`
  t.match((await run('web', { outputMax: 200 })).output, /^Captured \d+ of 100003 bytes\n\.\.\.\nx+end$/)
})

t.test('the output comes without its frames, however it was cut', async (t) => {
  let [bytes, size] = [Buffer.concat([frame(1, 'out ü\n'), frame(2, ''), frame(2, 'err\n')]), 0]
  const path = '/run/cutting.sock'
  createServer(async ({ url }, response) => {
    if (!url.endsWith('/start')) return response.end('{"Id":"e1","ExitCode":0}')
    for (let at = 0; at < bytes.length; at += size, await sleep(5))
      response.write(bytes.subarray(at, at + size))
    response.end()
  }).listen(path)
  for (size of [1, 7, bytes.length])
    t.same(await run('web', { path }), { status: 'passing', output: 'out ü\nerr\n' })
  bytes = Buffer.from('no frames at all')
  t.match(await run('web', { path }), { status: 'critical', output: /no output of a program/ })
})

t.test('an engine that refuses, is silent or is not there', async (t) => {
  const local = await LocalEngine.start()
  await local.run('web')
  const mend = local.docker.fail(/exec.*start$/, 'not for you', 409)
  t.match(await run('web'), {
    status: 'critical',
    output: 'cannot run the check in container web: not for you',
  })
  mend()
  const stop = new AbortController()
  local.docker.before(/exec.*json$/, () => new Promise(() => stop.abort(new ProbeTimeoutError(50))))
  t.match(await run('web', stop), { status: 'critical', output: 'Timed out (50ms) running check' })
  local.docker.crash()
  t.match(await run('web'), { status: 'critical', output: `no Docker engine answers at ${SOCKET}: ` })
})

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { probeDocker } from '../../../../discovery/health/probes/docker-probe.ts'
import { ProbeTimeoutError } from '../../../../discovery/health/probes/probe.ts'
import { EngineServer } from '../../../providers/docker/engine/engine-server.ts'

async function engine(t: Test) {
  const server = new EngineServer('docker 29')
  // The path of a socket is short.
  const folder = await mkdtemp(join(tmpdir(), 'probe-'))
  const path = join(folder, 'engine.sock')
  await server.listen(path)
  t.teardown(async () => {
    await server.close()
    await rm(folder, { recursive: true })
  })
  server.containers.set('web', {})
  const run = (container: string, { signal = new AbortController().signal, outputMax = 4096 } = {}) => {
    const kind = { type: 'docker' as const, container, shell: '', args: ['true'] }
    return probeDocker(kind, path, { signal, timeoutMs: 5_000, outputMax })
  }
  return { server, path, run }
}

/** A frame of the stream: 1 = output, 2 = error output. */
function frame(stream: number, text: string): Buffer {
  const header = Buffer.from([stream, 0, 0, 0, 0, 0, 0, 0])
  header.writeUInt32BE(Buffer.byteLength(text), 4)
  return Buffer.concat([header, Buffer.from(text)])
}

t.test('a check asks the engine it was given, whatever DOCKER_HOST says', async (t) => {
  const { run } = await engine(t)
  const { DOCKER_HOST } = process.env
  process.env.DOCKER_HOST = 'tcp://127.0.0.1:1'
  t.teardown(() => {
    if (DOCKER_HOST === undefined) delete process.env.DOCKER_HOST
    else process.env.DOCKER_HOST = DOCKER_HOST
  })
  t.match(await run('gone'), { status: 'critical', output: /No such container/ })
  t.equal(process.env.DOCKER_HOST, 'tcp://127.0.0.1:1', 'and leaves it as it is')
})

t.test('the exit code decides, and the output comes without its frames, however it was cut', async (t) => {
  const { server, run } = await engine(t)
  const bytes = Buffer.concat([frame(1, 'out ü\n'), frame(2, ''), frame(2, 'err\n')])
  for (const [exitCode, status] of [
    [0, 'passing'],
    [1, 'warning'],
    [2, 'critical'],
  ] as const) {
    for (const size of [1, 7, bytes.length]) {
      const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) =>
        bytes.subarray(i * size, (i + 1) * size),
      )
      server.exec = { chunks, exitCode }
      t.same(await run('web'), { status, output: 'out ü\nerr\n' })
    }
  }
  server.exec = { chunks: [frame(1, 'x'.repeat(100_000)), frame(1, 'end')], exitCode: 0 }
  t.match((await run('web', { outputMax: 200 })).output, /^Captured \d+ of 100003 bytes\n\.\.\.\nx+end$/)
  server.exec = { chunks: [Buffer.from('no frames at all')], exitCode: 0 }
  t.match(await run('web'), { status: 'critical', output: /no output of a program/ })
})

t.test('an engine that refuses, is silent or is not there', async (t) => {
  const { server, path, run } = await engine(t)
  server.refused.set('/exec/e1/start', 409)
  t.match(await run('web'), {
    status: 'critical',
    output: 'cannot run the check in container web: not for you',
  })
  server.refused.clear()
  server.silent.add('/exec/e1/json')
  const stop = new AbortController()
  const running = run('web', { signal: stop.signal })
  setTimeout(() => stop.abort(new ProbeTimeoutError(50)), 50)
  t.match(await running, { status: 'critical', output: 'Timed out (50ms) running check' })
  await server.close()
  t.match(await run('web'), { status: 'critical', output: `no Docker engine answers at ${path}: ` })
})

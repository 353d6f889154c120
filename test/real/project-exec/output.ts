import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { findCompose } from '../../../providers/projects/runner/plan/compose-program.ts'
import { type openShop, PATIENT } from './shop.ts'

/** The image of `cache` has a VOLUME. `web` prints a line, and gets healthy after this many seconds. */
const composeOf = (seconds: number): string => `services:
  cache: { image: "localhost/cache:1", command: sleep 9999, stop_signal: SIGKILL }
  web:
    image: localhost/bb:1
    stop_signal: SIGKILL
    restart: always
    command: [sh, -c, "echo warming up; sleep ${seconds}; echo >/tmp/up; sleep 9999"]
    healthcheck: { test: [CMD, test, -f, /tmp/up], interval: 1s, timeout: 5s, start_period: 1m }
`

/** Compares what `deploy` prints with what the engine does, for a project that it takes over from plain Compose. */
export async function outputScenario(
  t: Test,
  { engine, cli, shell }: Awaited<ReturnType<typeof openShop>>,
): Promise<void> {
  const { program, args = [] } = (await findCompose(AbortSignal.timeout(PATIENT.within))) ?? {}
  const folder = join(engine.folder, 'wiki')
  mkdirSync(folder)
  writeFileSync(join(folder, 'compose.yaml'), composeOf(8))
  await shell(`id=$(docker create localhost/bb:1 true); docker commit -c 'VOLUME /data' $id localhost/cache:1; docker rm $id
    cd ${folder} && ${program} ${args.join(' ')} up -d </dev/null`).ended
  const events = shell(
    `exec docker events --since ${Date.now() / 1000} -f event=start -f event=die --format '{{index .Actor.Attributes "com.docker.compose.service"}} {{.Action}}'`,
  )
  t.teardown(() => void events.child.kill())

  const first = await cli(`deploy ${folder}`)
  t.comment(first.out)
  t.match(first, {
    code: 0,
    out: /\nDowntime: cache: .*\nData: .*the unnamed volume at \/data of service "cache"/,
  })
  const { input: order } = await events.shows(/web die/)
  t.same(order.match(/cache \w+/g), ['cache die', 'cache start'])
  t.same(order.match(/web \w+/g), ['web start', 'web die'])
  t.match(first.out, /restart policies.*waiting up to 2m0s for "web"/s)
  t.notMatch(first.out, /warming up|[\da-f]{64}/)

  writeFileSync(join(folder, 'compose.yaml'), composeOf(9999))
  const late = await cli(`deploy ${folder} --healthy-within 20s`)
  t.comment(late.out + late.err)
  t.match(late, { code: 1, out: /web \| warming up/ })
  t.notMatch(late.out, /restart policies/)
}

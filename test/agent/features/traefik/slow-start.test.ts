import { writeFileSync } from 'node:fs'
import t from 'tap'
import { untilAnswering } from '../../../../agent/features/traefik/setup/container.ts'
import { Patience } from '../../../../runtime/patience.ts'
import { FakeTimers } from '../../../fake-timers.ts'

const folder = t.testdir()

/** Waits for a Traefik with this process id, which logs nothing and answers after 100 s. */
function awaitTraefik(Pid: number): Promise<void> {
  const inspected = JSON.stringify([{ State: { Status: 'running', Pid }, RestartCount: 0 }])
  const script = `#!/bin/sh\ncase $3 in ps) echo constellation-traefik;; container) echo '${inspected}';; esac\n`
  writeFileSync(`${folder}/docker`, script, { mode: 0o755 })
  const clock = new FakeTimers()
  return untilAnswering(new Patience(60_000, clock), async () => {
    clock.advance(40_000)
    return clock.now() > 100_000
  })
}

t.test('a Traefik gets more than a minute as long as its process works', async (t) => {
  t.intercept(process, 'env', { value: { ...process.env, PATH: `${folder}:${process.env.PATH}` } })
  await t.resolves(awaitTraefik(process.pid))
  await t.rejects(awaitTraefik(0), /Traefik does not answer .*its log: empty/)
})

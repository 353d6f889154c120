import { existsSync, readFileSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { plan } from '../../../../agent/cli/access/setup-steps.ts'
import { ApiClient } from '../../../../agent/cli/api-client.ts'
import type { Unit } from '../../../../agent/cluster/joining/host/unit.ts'
import type { SetupHost } from '../../../../agent/contract/setup.ts'
import { reservePorts } from '../../../real/ports.ts'
import { t } from '../../../world/tap.ts'
import { localCluster } from '../../local-cluster.ts'
import { runInProcess } from '../run.ts'

/** A running agent, and the step of `--access` against it. The trials of the packages run that step under systemd. */
async function member(t: Test) {
  const files = t.testdir()
  const ports = reservePorts()
  t.teardown(() => ports.release())
  const socket = join(tmpdir(), `cst-access-${process.pid}.sock`)
  const { n1 } = await localCluster(t, ['n1'], {
    http: { listen: `127.0.0.1:${await ports.next()}`, socket },
  })
  const api = new ApiClient(`unix://${socket}`, 'test')
  const step = async ({ isFounding = false, isDryRun = false } = {}): Promise<string> => {
    const lines: string[] = []
    const host: SetupHost = {
      ...{ config: n1.config, before: n1.config, isFounding, unit: {} as Unit },
      file: join(files, 'constellation.yaml'),
      say: (line) => void lines.push(line),
      change: async ([, did], what, work) => {
        if (!isDryRun) await work()
        lines.push(`${did} ${what}`)
      },
    }
    await (await plan({ access: true }, host))?.finish?.(api)
    return lines.join('\n')
  }
  const ask = async (path: string, secret = ''): Promise<number> => {
    const headers = { 'user-agent': 'Go-http-client/1.1', ...(secret && { 'x-consul-token': secret }) }
    return (await n1.ask(path, { headers })).status
  }
  return { step, ask, file: join(files, 'operator.token') }
}

t.test('--access closes the API once, and leaves the first token in a private file only', async (t) => {
  const { step, ask, file } = await member(t)
  t.match(await step({ isDryRun: true }), file)
  t.notOk(existsSync(file))
  t.equal(await ask('/api/v1/nodes'), 200)

  const said = await step()
  const secret = readFileSync(file, 'utf8').trim()
  t.match(said, file)
  t.notMatch(said, secret)
  t.equal(statSync(file).mode & 0o777, 0o600)
  t.equal(await ask('/api/v1/nodes'), 403)
  t.equal(await ask('/v1/acl/tokens', secret), 200)

  t.equal(await step(), '')
  t.equal(readFileSync(file, 'utf8').trim(), secret)
})

t.test('it does not lock the Traefik of an existing cluster out', async (t) => {
  const { step, ask } = await member(t)
  await ask('/api/v1/traefik')
  await t.rejects(step(), /stays off.*127.0.0.1 polls n1 without a token.*setup --traefik/)
  t.equal(await ask('/api/v1/traefik'), 200)
  await step({ isFounding: true })
  t.equal(await ask('/api/v1/traefik'), 403)
})

t.test('join has no such flag, because the cluster hands access control on', async (t) => {
  t.match(await runInProcess(['join', 'TOKEN', '--access']), { code: 64, err: /unknown option '--access'/ })
})

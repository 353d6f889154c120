import { askJson } from '../../../test/real/http.ts'
import type { Part } from '../options.ts'
import { alternate, type Comparison, comparisons, medianOf } from '../report/figures.ts'
import { consulApi } from '../stores/apis.ts'
import { Cluster } from '../stores/cluster.ts'
import { ours } from '../stores/programs.ts'
import { gets, puts, type Turn, turn, type Work, withHeader } from '../stores/sides.ts'

const METHOD = `One cluster, switched on and off in turn, with 64 clients on its leader. Each request has a token that may write one prefix.
With access control on, each write is recorded, and each request counts against a limit that is set too high to be reached.`

/** The same work with access control on and off. */
export const access: Part = {
  needs: ['wrk'],
  uses: ['rounds', 'seconds', 'warmUp'],
  async run({ executable, rounds, seconds, warmUp }) {
    const agent = ours(executable)
    await using cluster = new Cluster({
      ...agent,
      command: (...args) => [
        'env',
        'CONSTELLATION_LIMITS_REQUESTS_PER_SECOND=1000000',
        ...agent.command(...args),
      ],
    })
    await cluster.found()
    const { port } = (await cluster.roles()).leader
    const put = (path: string, secret = '', body = {}): Promise<{ secret: string; SecretID: string }> =>
      askJson(port, path, {
        method: 'PUT',
        headers: { 'x-consul-token': secret },
        body: JSON.stringify(body),
        timeoutMs: 30_000,
      })
    const whileOn = async <T>(work: (operator: string) => Promise<T>): Promise<T> => {
      const { secret } = await put('/api/v1/access/enable')
      return work(secret).finally(() => put('/api/v1/access/disable', secret))
    }
    const { SecretID } = await whileOn(async (operator) => {
      await put('/v1/acl/policy', operator, {
        Name: 'bench',
        Rules: 'key_prefix "bench/" { policy = "write" }',
      })
      return put('/v1/acl/token', operator, { Policies: [{ Name: 'bench' }] })
    })
    const rows: Comparison[] = []
    for (const [title, calls] of Object.entries({
      writes: puts(),
      'linearizable reads': gets(false),
      'stale reads': gets(true),
    })) {
      const work: Work = {
        calls: withHeader(calls, `X-Consul-Token: ${SecretID}`),
        role: 'leader',
        clients: 64,
      }
      const turns = (count: number, length: number): Promise<Turn[][]> => {
        const load = (): Promise<Turn> => turn({ name: agent.name, cluster, api: consulApi }, work, length)
        return alternate([true, false], count, (isOn) => (isOn ? whileOn(load) : load()))
      }
      await turns(1, rows.length === 0 ? warmUp : seconds)
      const [on = [], off = []] = await turns(rounds, seconds)
      rows.push(
        [`${title}: per second`, medianOf(on, 'rate'), medianOf(off, 'rate')],
        [`${title}: CPU µs`, medianOf(on, 'cpu'), medianOf(off, 'cpu')],
      )
    }
    return [METHOD, comparisons('without access control', rows)]
  },
}

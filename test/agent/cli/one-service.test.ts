import t from 'tap'
import { runInProcess, stubAgent } from './run.ts'

const INSTANCE = {
  node: 'n1',
  id: 'w',
  address: '::1',
  port: 80,
  status: 'critical',
  tags: ['a'],
  problem: 'down',
}
const WEB = { name: 'web', tags: ['a', 'b'], instances: [INSTANCE] }
const ANSWERS = {
  'GET /api/v1/services': { body: JSON.stringify([{ name: 'register', instances: [] }, WEB]) },
}

t.test('one service is shown with its problems', async (t) => {
  const stub = await stubAgent(ANSWERS)
  t.teardown(() => stub.close())
  const services = (...args: string[]) => runInProcess(['services', ...args, '--http-addr', stub.address])
  t.equal(
    (await services('web')).out,
    'NODE  ID  ADDRESS   STATUS    TAGS  PROBLEM\nn1    w   [::1]:80  critical  a     down\n',
  )
  t.strictSame(JSON.parse((await services('web', '--json')).out), WEB)
  t.equal((await services('list', 'register')).out, 'no instances\n')
  t.match(await services('wbe'), { code: 1, out: '', err: "no service 'wbe' (Did you mean web?)" })
})

t.test("the flag names the agent, else our variable, else Consul's", async (t) => {
  const { address, close } = await stubAgent(ANSWERS)
  t.teardown(close)
  const ask = (CONSTELLATION_HTTP_ADDR: string, CONSUL_HTTP_ADDR: string, ...flags: string[]) =>
    runInProcess(['services', ...flags], { env: { CONSTELLATION_HTTP_ADDR, CONSUL_HTTP_ADDR } })
  t.match(await ask('wrong', 'wrong', '--http-addr', address), { code: 0 })
  t.match(await ask(address, 'wrong'), { code: 0 })
  t.match(await ask('', `http://${address}`), { code: 0 })
  t.match(await ask('', 'wrong'), { code: 64, err: 'CONSUL_HTTP_ADDR: "wrong"' })
})

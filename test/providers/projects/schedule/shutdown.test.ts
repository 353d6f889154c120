import t from 'tap'
import { content, Model, VOLUME } from './model.ts'
import { shutDown } from './shutdowns.ts'

t.test('a copy without data runs on a host that stays before its own host goes down', async (t) => {
  const model = new Model().deploy(content('good')).pass(20)
  t.same(model.running, ['n1:1'])
  t.ok(shutDown(model, ['n1', 'n2']) < 15)
  t.same([model.running, model.host('n2').starts], [['n3:1'], 0])
})

t.test('a project that runs once starts elsewhere without waiting for its lease to expire', async (t) => {
  const model = new Model().deploy(content('good'), { placement: { isOnce: true } }).pass(20)
  t.ok(shutDown(model, ['n1']) < 15)
  t.ok(model.until(() => model.running.join() === 'n2:1') < 5)
})

t.test('a project that cannot move holds up no shutdown, and returns with its host', async (t) => {
  for (const [data, names] of [
    [[VOLUME], ['n1']],
    [[], ['n1', 'n2', 'n3']],
  ] as const) {
    const model = new Model().deploy(content('good', { data })).pass(20)
    t.equal(shutDown(model, names), 2)
    for (const name of names) model.set(name, 'up')
    t.same(model.pass(20).running, ['n1:1'])
  }
})

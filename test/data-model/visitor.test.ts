import t, { type Test } from 'tap'
import { until } from '../until.ts'
import { credentialsOf } from './compose.ts'
import { guardsAddedBy, guardsRemovedBy } from './guards.ts'
import { Model } from './model.ts'
import { PAGE } from './rigs/rig.ts'
import { Visitor } from './visitor.ts'

const FILE = { revision: 1, mounts: [], hasDomain: true }

/** Two hosts whose Traefiks answer with the status that `answers` has for them, first without and then with the password. */
function site(t: Test) {
  const answers = { n1: [401, 200], n2: [401, 200] }
  const asked = { n1: 0, n2: 0 }
  const living = ['n1', 'n2'].map((name) => ({ name, isOn: true }))
  const get = async ({ name }, _port, _path, headers) => {
    asked[name]++
    const status = answers[name]['authorization' in headers ? 1 : 0]
    return { status, text: status === 200 ? PAGE : '' }
  }
  const visitor = new Visitor({ living, rig: { get } }, () => {}, { pauseMs: 1, learningMsMax: 50 })
  t.teardown(() => visitor.leave())
  const project = new Model().addProject('a', { name: 'shop', port: 9000, desk: 'n1' })
  Object.assign(project, { deployed: FILE, isVisited: true })
  /** Has n2 serve everybody for two requests. */
  const openBriefly = async (): Promise<void> => {
    const [before, count] = [answers.n2, asked.n2]
    answers.n2 = [200, 200]
    await until(() => asked.n2 > count + 1 || visitor.guardsOf(project).length === 0)
    answers.n2 = before
  }
  const kinds = async () => (await visitor.check([project])).map(({ kind }) => kind)
  return { answers, visitor, project, openBriefly, kinds }
}

t.test('a page that one host serves between two checks is reported once', async (t) => {
  const { visitor, project, openBriefly, kinds } = site(t)
  await visitor.keepOut(project, ['middleware'])
  t.same(await kinds(), [])
  await openBriefly()
  t.same([await kinds(), await kinds()], [['open-middleware'], []])
})

t.test('a route that refuses everybody without a finding breaks the rule too', async (t) => {
  const { answers, visitor, project, kinds } = site(t)
  await visitor.keepOut(project, ['middleware'])
  answers.n1 = [503, 503]
  t.same(await kinds(), ['locked-out'])
  visitor.letIn(project)
  answers.n1 = [200, 200]
  t.match(await visitor.requireOpen(project), [
    { kind: 'still-closed', text: /401 for shop.example.org\/ on n2/ },
  ])
})

t.test(
  'a password that a deploy has replaced must not work again, unless a deploy brings it back',
  async (t) => {
    let [accepted, requests] = [0, 0]
    const get = async (_host, _port, _path, { authorization }) => {
      requests++
      const isRight = authorization === `Basic ${btoa(credentialsOf(accepted))}`
      return isRight ? { status: 200, text: PAGE } : { status: 401, text: '' }
    }
    const living = [{ name: 'n1', isOn: true }]
    const visitor = new Visitor({ living, rig: { get } }, () => {}, { pauseMs: 1, learningMsMax: 50 })
    t.teardown(() => visitor.leave())
    const project = new Model().addProject('a', { name: 'shop', port: 9000, desk: 'n1' })
    const fileWith = (password: number) => ({
      ...FILE,
      isRouted: true,
      hasDomain: false,
      logins: ['labels'],
      password,
    })
    Object.assign(project, { deployed: fileWith(0), isVisited: true, lastPassword: 1 })
    const serve = async (password: number): Promise<string[]> => {
      const count = requests
      accepted = password
      await until(() => requests > count + 4 || visitor.guardsOf(project).length === 0)
      return (await visitor.check([project])).map(({ kind }) => kind)
    }
    await visitor.keepOut(project, ['labels'])
    for (const password of [1, 0, 1]) {
      visitor.expectPassword(project, fileWith(password))
      t.same(await serve(password), [], `a deploy of the password ${password}`)
      visitor.retirePasswords(project, fileWith(password))
    }
    const refuseDeploy = visitor.expectPassword(project, fileWith(0))
    refuseDeploy()
    t.same(await serve(0), ['former-password-labels'])
  },
)

t.test('only a deploy that says so, or a release, removes a guard', async (t) => {
  t.same(guardsAddedBy('deploy shop --middleware x --unpublish', { ...FILE, logins: ['path'] }), [
    'path',
    'middleware',
    'port',
  ])
  for (const [words, removed] of Object.entries({
    'projects rollback shop 1 --yes': [],
    'projects restore shop --yes': [],
    'deploy shop': [],
    'deploy shop --yes': ['labels', 'path'],
    'deploy shop --no-unpublish': ['port'],
    'deploy shop --no-middleware': ['labels', 'path', 'middleware'],
    'projects release shop --yes': ['labels', 'path', 'middleware', 'port'],
  }))
    t.same(guardsRemovedBy(words, FILE), removed, words)
  t.same(guardsRemovedBy('deploy shop --yes', { ...FILE, logins: ['labels'] }), ['path'])
})

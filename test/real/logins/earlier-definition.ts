import { hash } from 'node:crypto'
import type { Test } from 'tap'
import { visit, whileVisiting } from '../certificates/http-01/traefik.ts'
import type { LoginSite } from './ways-back.ts'

/** Answers 401 at both ports, each with a password of its own. */
const LOGIN = [
  'sh',
  '-c',
  'for p in 3000 4000; do echo /:ann:door$$p >/conf$$p; httpd -p $$p -c /conf$$p -h /www; done; exec sleep 600',
]
const ask = (url: string, password: string): Promise<string> =>
  visit(`http://${url}`, { auth: `ann:${password}` })

/** A rollback brings back labels with a leaked password, a wider address list, and another address of the login. */
export async function rollBackDefinitions(t: Test, site: LoginSite): Promise<void> {
  const { cli, deploy, siteOf, answers } = site
  const servicesOf = (password: string, range: string, login: string) => ({
    web: siteOf('safe', [
      ...['pw', 'lan', 'door'].flatMap((name) => [
        `routers.safe-${name}.rule=Host(\`${name}.safe.test\`)`,
        `routers.safe-${name}.middlewares=safe-${name}`,
      ]),
      `middlewares.safe-pw.basicauth.users=ann:{SHA}${hash('sha1', password, 'base64')}`,
      'middlewares.safe-pw.basicauth.realm=$$afe',
      `middlewares.safe-lan.ipallowlist.sourcerange=${range}`,
      `middlewares.safe-door.forwardauth.address=http://${login}/`,
    ]),
    door: { ...siteOf(''), command: LOGIN, expose: [3000, 4000] },
  })
  const first = servicesOf('leaked', '0.0.0.0/0', 'door:3000')
  const expectLater = async (): Promise<void> => {
    await answers('pw.safe.test/', 'changed', '200 safe')
    await answers('door.safe.test/', 'door4000', '200 safe')
    await answers('lan.safe.test/', '', '403')
  }
  t.match(await deploy('safe', first), /^Done/m)
  await answers('lan.safe.test/', '', '200 safe')
  const update = await whileVisiting({ password: () => ask('pw.safe.test/', 'leaked') }, async () =>
    t.match(await deploy('safe', servicesOf('changed', '192.0.2.0/24', 'door:4000')), /^Done/m),
  )
  t.notMatch(JSON.stringify(update.results), /503/, `a new password closes none of ${update.visits} requests`)
  await expectLater()

  const { results, visits } = await whileVisiting(
    {
      password: () => ask('pw.safe.test/', 'leaked'),
      list: () => ask('lan.safe.test/', ''),
      login: () => ask('door.safe.test/', 'door3000'),
    },
    async () => {
      const rollback = await cli('projects rollback safe')
      t.comment(rollback)
      t.match(rollback, /"safe-pw" stays in force/)
      await expectLater()
      await site.restartAgent()
      await expectLater()
      t.match(await cli('doctor'), /project-guard-kept/)
      t.match(await deploy('safe', first), /"safe-pw" gets back the definition.*--yes/s)

      const failing = {
        ...servicesOf('changed', '192.0.2.0/24', 'broken:3000'),
        broken: { ...siteOf(''), command: ['false'] },
      }
      const failure = await deploy('safe', failing)
      t.comment(failure)
      t.match(failure, /"safe-door".* stays in force/)
      await answers('door.safe.test/', 'door4000', '503')
      await answers('pw.safe.test/', 'changed', '200 safe')
      const doctor = await cli('doctor')
      t.comment(doctor)
      t.match(doctor, /"safe-door", as a later deploy has defined it, calls "broken"/)
    },
  )
  t.notMatch(JSON.stringify(results), /200/, `none of ${visits} requests passes an earlier definition`)
  t.match(await deploy('safe', first, '--yes'), /^Done/m)
  await answers('pw.safe.test/', 'leaked', '200 safe')
  await cli('projects remove safe --yes')
}

import type { Test } from 'tap'
import { until } from '../../until.ts'
import { visit, whileVisiting } from '../certificates/http-01/traefik.ts'

/** What the scenario of logins lends to these scenes. */
export interface LoginSite {
  cli(line: string): Promise<string>
  deploy(name: string, services: object, flags?: string): Promise<string>
  written(name: string, content: object): string
  siteOf(text: string, labels?: readonly string[]): object
  answers(url: string, password: string, start: string): Promise<unknown>
  restartAgent(): Promise<void>
}

const OFFICE = { ipAllowList: { sourceRange: ['192.0.2.0/24'] } }

/** Returns the status that a visitor without a password gets, or the beginning of an error's code. */
export const statusOf = async (url: string, port = 80): Promise<string> =>
  (await visit(`http://${url}`, { port })).slice(0, 3)

/** Returns the command of a container that serves this page, and exits as soon as somebody has called /cgi-bin/crash. */
export function crashingCommand(page: string): readonly string[] {
  const script = `mkdir -p /www/cgi-bin; printf '#!/bin/sh\\ntouch /crash\\necho' >/www/cgi-bin/crash; chmod +x /www/cgi-bin/crash`
  return [
    'sh',
    '-c',
    `rm -f /crash; ${script}; printf ${page} >/www/index.html; httpd -h /www; until [ -e /crash ]; do sleep 0.2; done; exit 3`,
  ]
}

/** The cluster goes back to the version before a login, because the new one crashes on probation. */
export async function crashAfterLogin(
  t: Test,
  { cli, deploy, written, siteOf, answers }: LoginSite,
): Promise<void> {
  const services = { web: { ...siteOf(''), command: crashingCommand('crash'), ports: ['8082:80'] } }
  const password = { basicAuth: { users: ['ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g='] } }
  await cli(`traefik middlewares set ${written('pw', { pw: password })}`)
  t.match(await deploy('crash', services, '--domain crash.test --no-unpublish'), /^Done/m)
  t.equal(await statusOf('host/', 8082), '200')
  t.match(await deploy('crash', services, '--middleware pw --unpublish'), /^Done/m)
  const { results, visits } = await whileVisiting(
    { route: () => statusOf('crash.test/'), port: () => statusOf('host/', 8082) },
    async () => {
      await visit('http://crash.test/cgi-bin/crash', { auth: 'ann:password' })
      await until(async () => /version 1 runs again/.test(await cli('projects crash')), {
        within: 60_000,
        why: () => cli('projects crash'),
      })
      await answers('crash.test/', 'password', '200 crash')
      t.match(await deploy('crash', services), /^(Done|Nothing)/m)
      await answers('crash.test/', 'wrong', '401')
    },
  )
  t.notMatch(JSON.stringify(results), /200/, `none of ${visits} requests gets in without the password`)
  t.match(await deploy('crash', services, '--no-middleware --no-unpublish'), /^Done/m)
  await answers('crash.test/', 'wrong', '200 crash')
  t.equal(await statusOf('host/', 8082), '200')
  await cli('projects remove crash --yes')
}

/** A rollback removes the service whose router has guarded one path. */
export async function rollBackGuard(t: Test, site: LoginSite): Promise<void> {
  const { cli, deploy, siteOf, answers } = site
  const db = siteOf('desk', [
    'routers.desk.rule=Host(`desk.test`)',
    'services.desk.loadbalancer.server.port=80',
  ])
  const guard = siteOf('', [
    'routers.desk-admin.rule=Host(`desk.test`) && PathPrefix(`/admin`)',
    'routers.desk-admin.service=desk',
    'routers.desk-admin.middlewares=desk-office',
    `middlewares.desk-office.ipallowlist.sourcerange=${OFFICE.ipAllowList.sourceRange}`,
  ])
  t.match(await deploy('desk', { db }), /^Done/m)
  t.match(await deploy('desk', { db, guard }), /^Done/m)
  await answers('desk.test/admin', '', '403')
  const { results, visits } = await whileVisiting(
    { name: () => statusOf('desk.test/admin'), node: () => statusOf('desk.n1.example.test/admin') },
    async () => {
      t.match(
        await cli('projects rollback desk --yes'),
        /is closed: desk.test\/admin keeps the middleware "desk-office"/,
      )
      t.match(await cli('doctor'), /route-closed.*--no-middleware/s)
      await site.restartAgent()
      await answers('desk.test/', '', '200 desk')
      await answers('desk.n1.example.test/', '', '200 desk')
      await answers('desk.test/admin', '', '503')
      t.match(await deploy('desk', { db }), /desk.test\/admin loses the middleware "desk-office".*--yes/s)
    },
  )
  t.notMatch(JSON.stringify(results), /200/, `none of ${visits} requests gets the path`)
  t.match(await deploy('desk', { db }, '--yes'), /^Done/m)
  await answers('desk.test/admin', '', '200 desk')
  await cli('projects remove desk --yes')
}

import { lstatSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { ContainerInfo } from 'dockerode'
import type { Test } from 'tap'
import { findCompose } from '../../../providers/projects/runner/plan/compose-program.ts'
import { type openShop, PATIENT } from './shop.ts'

type Shop = Awaited<ReturnType<typeof openShop>>

const FILES = '/data/orders /unnamed/x /named/x'

/** The shop goes to plain Compose, and comes back. It must have the files of the earlier scenarios. */
export async function leavingScenario(
  t: Test,
  { engine, folder: original, cli, shell }: Shop,
): Promise<void> {
  const { program, args = [] } = (await findCompose(AbortSignal.timeout(PATIENT.within))) ?? {}
  const [taken, folder] = ['taken', 'other-name'].map((name) => join(dirname(original), name)) as [
    string,
    string,
  ]
  const compose = (words: string) =>
    shell(`cd ${folder} && ${program} ${args.join(' ')} ${words} </dev/null`).ended
  const containers = async () => (await engine.ask('GET /containers/json?all=true')) as ContainerInfo[]
  await cli('projects exec shop db', 'echo 7 >/named/x')

  mkdirSync(taken)
  writeFileSync(join(taken, 'notes'), '')
  t.match(await cli(`projects release shop ${taken} --yes`), { code: 1, err: /is not empty/ })
  mkdirSync(join(original, 'data'), { recursive: true })
  writeFileSync(join(original, 'data/mine'), '')
  t.match(await cli(`projects release shop ${original} --yes`), {
    code: 1,
    err: /data that are not the project's/,
  })

  const released = await cli(`projects release shop ${folder} --yes --json`)
  t.match(JSON.parse(released.out), { result: 'done', node: 'n1', folder }, released.err)
  t.match(await cli('projects shop'), { code: 1, err: /there is no project/ })
  t.ok(lstatSync(join(folder, 'data')).isDirectory(), 'the data are in the folder itself')
  t.equal(statSync(folder).mode & 0o777, 0o700)
  t.match(readFileSync(join(folder, '.env'), 'utf8'), /^COMPOSE_PROJECT_NAME=shop\n/)
  t.same(
    (await containers())
      .filter(({ Mounts }) => Mounts.some(({ Type }) => Type === 'volume'))
      .map(({ Names }) => Names),
    [['/shop-db-1']],
    'only the placeholder holds a volume',
  )

  t.notMatch(await compose('up -d --wait'), /warn|error/i)
  t.equal(await compose(`exec -T db busybox cat ${FILES} /run/secrets/password`), '120\n5\n7\nsesame')
  await compose(`exec -T db sh -c 'for file in ${FILES}; do echo plain >>$file; done'`)

  t.has(await cli(`deploy ${folder}`), { code: 0 })
  const { out } = await cli(`projects exec shop db -- busybox cat ${FILES}`)
  t.equal(out, '120\nplain\n5\nplain\n7\nplain\n', 'a later deploy has what plain Compose has written')
}

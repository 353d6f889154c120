import t from 'tap'
import { projectServer, requestOf, withKey } from '../api/server.ts'

const COMPOSE = `services:
  web:
    image: nginx
    command: [serve]
    env_file: web.env
    environment: [DATABASE_URL=$URL, PASSED, "$EXTRA"]
    volumes: [./site:/site:ro]
`
const FILES = {
  '.env': 'URL=postgres://old-planted\nPASSED=1\nEXTRA=PLANTED_A=1',
  'web.env': 'TOKEN=old-planted\nSAME=1',
  'site/index.html': 'one',
}

t.test('a plan names each changed key, also beside a new image, and no value', async (t) => {
  const { plan, run, world } = await projectServer(t)
  await run(requestOf(COMPOSE, {}, FILES))
  const changeAfter = async (from: string, to: string): Promise<string | undefined> => {
    const files = Object.entries(FILES).map(([path, text]) => [path, text.replace(from, to)])
    const answer = await plan(COMPOSE.replace(from, to), {}, Object.fromEntries(files))
    t.notMatch(JSON.stringify(answer), /planted/i)
    return answer.services[0]?.change
  }
  for (const [from, to, change] of [
    ['//old-planted', '//new-planted', 'environment.DATABASE_URL has changed'],
    ['PASSED=1', 'PASSED=planted', 'environment.PASSED has changed'],
    ['TOKEN=old', 'OTHER=new', 'environment.OTHER and environment.TOKEN have changed'],
    ['PLANTED_A', 'PLANTED_B', 'environment has changed'],
    ['SAME=1', 'SAME=1\nPlantedLineOfAKey==', 'environment has changed'],
    ['command: [serve]', 'user: planted', 'command and user have changed'],
    ['one', 'planted', './site has changed'],
    ['SAME=1', 'SAME=1 # planted', 'its settings or files have changed'],
  ])
    t.equal(await changeAfter(from, to), change)
  world.tags.nginx = 'newer'
  t.equal(await changeAfter('', ''), 'its image has changed')
  t.equal(await changeAfter('//old', '//new'), 'its image and environment.DATABASE_URL have changed')
  const many = Array.from({ length: 20 }, (_, index) => `V${index}=1`).join('\n')
  t.match(
    await changeAfter('SAME=1', `SAME=1\n${many}`),
    /^its image(, environment.V\d+){19} and environment.V9 have changed$/,
  )
})

t.test('a new domain is named as the reason for a new container', async (t) => {
  const { plan, run } = await projectServer(t)
  const withDomains = (list: string) => withKey('services:\n  web: { image: nginx }\n', `domains: [${list}]`)
  await run(requestOf(withDomains('"a.example.com=web:80"')))
  const { services } = await plan(withDomains('"a.example.com=web:80", "b.example.com=web:80"'))
  t.equal(services[0]?.change, 'its routes have changed')
})

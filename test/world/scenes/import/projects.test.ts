// @long
import t from 'tap'
import { until } from '../../../until.ts'
import { Server } from '../../cluster.ts'
import { onTerminal, shows } from '../../operator.ts'
import { APP, APPLICATION } from '../../programs/application.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { app, Project } from '../../project.ts'
import { simulate } from '../../simulate.ts'
import { commandsIn, containersOf, PASSWORD, UsedServer, WITH_VOLUME } from './server.ts'

const WITH_FOLDER = { services: { web: app(`\${SECRET}`, { volumes: ['./data:/data', '/unnamed'] }) } }

t.test(
  'the projects of Compose, Portainer and Dockge are listed, and then imported with their data',
  async (t) => {
    await simulate(async (world) => {
      const site = await UsedServer.found(world, 2)
      const { host } = site.n1
      const shop = await site.compose('shop', WITH_VOLUME)
      const wiki = await site.portainer(7, 'wiki', WITH_FOLDER, `SECRET=${PASSWORD}\n`)
      const notes = await site.dockge('notes', WITH_FOLDER, 'OWN=1\n', `SECRET=${PASSWORD}\nOTHER=unused\n`)
      const all = [notes, shop, wiki]
      for (const each of all) await each.store('web', '/data/row', each.name)
      await wiki.store('web', '/unnamed/row', 'unnamed')
      const before = containersOf(...all)

      const list = await site.import()
      t.equal(list.code, 0)
      t.match(
        list.text,
        /^notes +Dockge +ready +\/opt\/stacks\/notes\nshop +Compose +ready +\/srv\/shop\nwiki +Portainer +ready +\/root\/wiki\n/m,
      )
      t.match(list.text, /^dockge +docker run /m)
      t.match(
        list.text,
        /== shop, from Compose\nProject: +shop, version 1 on n1\n.*Data: +taken over on n1: data/s,
      )
      const json = await site.n1.must('import --json')
      t.match(JSON.parse(json).projects, [{ from: 'Dockge' }, { verdict: 'ready' }, { files: Array }])
      t.equal((await site.import('--all --dry-run')).code, 0)
      t.strictSame(containersOf(...all), before, 'a list changes no container')
      t.equal(host.readFile('/opt/stacks/notes/.env'), 'OWN=1\n', 'a list changes no file')
      await t.rejects(site.sh('cd /root/wiki'), Error, 'a list writes no folder')

      const done = await site.import('--all')
      t.equal(done.code, 0, done.text)
      t.match(done.text, /Imported: notes, shop, wiki\n$/)
      for (const each of all) {
        t.strictSame(each.running(), ['n1 web 1'])
        t.equal(await each.load('web', '/data/row'), each.name, `${each.name} has its data`)
      }
      t.equal(await wiki.load('web', '/unnamed/row'), 'unnamed')
      for (const each of [wiki, notes])
        t.equal((await each.page('web')).mark, PASSWORD, 'the variables are the same')
      t.notMatch(list.text + json + done.text, PASSWORD, 'no secret is printed')
      t.strictSame(
        ['/root/wiki', '/root/wiki/.env', '/opt/stacks/notes/.env'].map((path) => site.modeOf(path)),
        ['700', '600', '600'],
      )
      t.equal(host.readFile('/opt/stacks/notes/.env'), `SECRET=${PASSWORD}\nOWN=1\n`)
      t.match(done.text, /In Dockge, no longer .* notes\. Its Delete also erases the folder/)
      t.match(done.text, /In Portainer, turn off GitOps updates and webhooks for wiki\./)

      await site.sh('rm -r /var/lib/docker/volumes/portainer_data/_data/compose /opt/stacks/global.env')
      for (const [, command = ''] of done.text.matchAll(/To turn it off: (.*)/g)) await site.sh(command)
      t.equal(commandsIn(done.text).length, 3)
      for (const command of commandsIn(done.text))
        t.match(await site.sh(command), 'Nothing has changed since the last deploy')
      t.equal((await site.import()).text, 'Nothing runs on this host that could be imported.\n')
    })
  },
)

t.test('without a leader, an import fails and says that nothing has changed', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world, 3)
    const shop = await site.compose('shop', WITH_VOLUME)
    const before = containersOf(shop)
    for (const { host } of site.servers.slice(1)) host.powerOff()
    await shows(site.n1, 'status', /1 of 3 voters answer/)
    for (const words of ['', '--all', 'shop'])
      t.match(await site.import(words), { code: 1, text: /no leader.*Nothing was planned or changed/ }, words)
    t.strictSame(containersOf(shop), before)
  })
})

t.test('a project that fails is as before, and the next one has its turn', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world)
    const [first, second, third] = [
      await site.compose('first', WITH_VOLUME),
      await site.compose('second', WITH_VOLUME),
      await site.compose('third', WITH_VOLUME),
    ]
    await first.store('web', '/data/row', 'kept')
    const before = containersOf(first, third)
    const docker = dockerOf(site.n1.host)
    let isCrashing = true
    docker.onEvent(({ Action, Actor }) => {
      const fresh = first
        .instances()
        .find(({ container, version }) => container.id === Actor.ID && version !== 'plain')
      if (isCrashing && Action === 'start') fresh?.container.run?.process.kill('SIGKILL')
    })
    const { code, out } = await site.n1.run('import first second --json')
    t.equal(code, 1)
    t.match(JSON.parse(out).projects, [{ result: 'unchanged' }, { result: 'imported' }])
    t.strictSame(
      containersOf(first, third),
      before,
      'the failed and the unnamed project have their own containers',
    )
    t.strictSame(second.running(), ['n1 web 1'])

    await site.n1.must('projects remove first --yes')
    t.strictSame(
      containersOf(first, third),
      before,
      'removing the failed project spares its former containers',
    )
    const failed = await site.import('first')
    t.match(failed, { code: 1, text: 'first runs in its former containers' })
    t.notMatch(failed.text, 'nothing runs')
    await until(async () => !/nothing runs|is down/.test((await site.n1.run('status')).out))

    isCrashing = false
    t.match(await site.import('first'), { code: 0, text: /Imported: first\n$/ })
    t.equal(await first.load('web', '/data/row'), 'kept')
  })
})

t.test('files that would leave data behind are refused, and other differences need consent', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world)
    const moved = await site.compose(
      'moved',
      { services: { web: app(1, { volumes: [`\${AT:-/srv/a}:/data`] }) } },
      {},
      'AT=/srv/b docker-compose up -d',
    )
    const dropped = await site.compose('dropped', WITH_VOLUME)
    dropped.write({ services: { web: app(1) } })
    const shell = await site.compose(
      'shell',
      { services: { web: app(`\${SECRET:-weak}`) } },
      {},
      `SECRET=${PASSWORD} docker-compose up -d`,
    )
    const edited = await site.compose('edited', { services: { web: app(1), old: app(1) } })
    edited.write({
      services: { web: app(1, { ports: ['8081:80'], labels: { a: 'b' }, command: ['idle'] }), fresh: app(1) },
    })
    const layer = await site.compose('layer', { services: { web: app(1) } })
    await layer.store('web', '/app/main.sqlite', 'rows')
    const proxy = await site.compose('proxy', { services: { web: app(1, { ports: ['80:80'] }) } })
    const lost = await site.compose('lost', WITH_VOLUME)
    await site.sh('mv /srv/lost /srv/elsewhere')
    const unset = await site.compose('unset', { services: { web: app(`\${NONE}`) } })
    const all = [moved, dropped, shell, edited, layer, proxy, lost, unset]
    const before = containersOf(...all)

    const { code, text } = await site.import('--all --yes')
    t.equal(code, 0)
    for (const line of [
      'web has /srv/b at /data, and would have /srv/a there',
      'web has the volume dropped_data at /data, and would have nothing there',
      'web would get other values for MARK',
      'old is not in the files, and would be removed',
      'fresh does not run, and would be started',
      'web publishes no port, and would publish 8081:80',
      'web would get other labels: a',
      'web would get another command',
      'layer-web-1 has written /app/main.sqlite outside its volumes',
      'it has port 80 or 443',
      'it was started from /srv/lost/compose.yaml, which this host no longer has',
    ])
      t.match(text, line)
    t.match(text, /^unset +Compose +refused /m)
    t.match(text, /Refused: .*NONE is not set\n.*--allow-unset.*\n +options are those of deploy/)
    t.notMatch(text, PASSWORD)
    t.match(await site.import('moved dropped lost --yes'), {
      code: 1,
      text: 'Not imported, and as before: moved, dropped, lost',
    })
    t.match(await site.import('unset'), {
      code: 1,
      text: /This command is accepted:\n.* deploy \/srv\/unset --allow-unset/,
    })
    t.match(await site.import('shell'), { code: 1, text: 'To import shell all the same, add --yes' })
    t.match(await site.import('proxy shel'), { code: 1, text: 'did you mean "shell"?' })
    t.match(await site.import('--all proxy'), { code: 64 })
    t.match(await site.import('proxy shell --output /srv/x'), { code: 64 })
    t.strictSame(containersOf(...all), before, 'nothing has changed')
    t.match(await site.import('proxy --yes'), { code: 0 })
    t.strictSame(proxy.running(), ['n1 web 1'])
  })
})

t.test('the options with which Compose was run are found again', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world)
    const services = {
      web: app(`\${SECRET}`, { volumes: ['/home/bob/other:/a', `\${HOME}/data:/data`, '/root/third:/z'] }),
      extra: app(1, { profiles: ['more'] }),
      off: app(1, { profiles: ['off'] }),
    }
    const files = {
      'prod.yaml': JSON.stringify({ services: { web: { labels: { stage: 'prod' } } } }),
      'prod.env': `SECRET=${PASSWORD}\n`,
    }
    const up =
      'HOME=/home/ann COMPOSE_PROFILES=more docker-compose -p live --file compose.yaml --file prod.yaml --env-file prod.env up -d'
    await site.compose('shop', { services }, files, up)
    const live = new Project(site.servers, 'live')
    await live.store('web', '/data/row', 'kept')
    const { code, out } = await site.n1.run('import --all')
    t.equal(code, 0)
    t.strictSame(commandsIn(out), [
      'sudo constellation deploy /srv/shop -f compose.yaml -f prod.yaml --name live --profile more --home /home/ann',
    ])
    t.strictSame(live.running(), ['n1 extra 1', 'n1 web 1'])
    t.equal(await live.load('web', '/data/row'), 'kept')
    t.equal((await live.page('web')).mark, PASSWORD)

    await site.compose(
      'two',
      { services: { web: app(`\${SECRET}`) } },
      { '.env': 'SECRET=dev\n', ...files },
      'docker-compose --env-file prod.env up -d',
    )
    t.match(await site.import('two --yes'), { code: 1, text: '/srv/two/.env has other values for SECRET' })
  })
})

t.test('an import keeps the image that runs, and the next deploy updates it', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world)
    const shop = await site.compose('shop', WITH_VOLUME)
    const imageId = (): string => shop.instance('web').container.image.id
    const old = imageId()
    registryOf(world).push(APP, { base: APPLICATION, files: { '/release': '2' } })
    t.match(await site.import('--all'), {
      code: 0,
      text: `${APP} has a newer image; the import keeps the one that runs`,
    })
    t.strictSame([shop.running(), imageId()], [['n1 web 1'], old], 'the image is the same')
    await site.n1.must('deploy /srv/shop')
    t.not(imageId(), old)
  })
})

t.test('the command for a refused project says that it updates an image, and a yes keeps it', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world)
    const shop = await site.compose('shop', { services: { web: app(`\${NONE}`) } })
    const imageId = (): string => shop.instance('web').container.image.id
    const old = imageId()
    t.notMatch((await site.import('shop')).text, 'updates')
    registryOf(world).push(APP, { base: APPLICATION, files: { '/release': '2' } })
    const { code, text } = await site.import('shop')
    t.equal(code, 1)
    t.match(text, new RegExp(`it also updates ${APP}; .* ${APP}@sha256:\\w{64} `))
    t.match(await onTerminal(site.n1, 'import shop', ['y']), [0, 'Imported: shop'])
    t.strictSame([shop.running(), imageId()], [['n1 web 1'], old])
  })
})

t.test('a project without data stays on the host where its port is used', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world, 3)
    const web = app(1, { ports: ['127.0.0.1:8082:80'], volumes: ['./conf:/conf:ro'] })
    const shop = await site.compose('shop', { services: { web } }, { 'conf/a.conf': 'a' })
    const worker = await site.compose('worker', { services: { web: app(1) } })
    const { code, text } = await site.import('--all')
    t.equal(code, 0)
    t.match(text, /== shop.*it stays on n1.*the containers get a copy of conf, .*== worker/s)
    t.notMatch(text, /== worker.*(it stays|a copy)/s)
    await site.sh(commandsIn(text)[0])
    const boot = site.n1.host.powerOff()
    await until(() => worker.running().some((each) => !each.startsWith('n1')))
    boot()
    await until(() => shop.running().includes('n1 web 1') && !worker.running().includes('n1 web 1'))
    t.strictSame(shop.running(), ['n1 web 1'])
  })
})

t.test('an import does not pause a service for the interval of its health check', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world)
    const web = app(1, { volumes: ['data:/data', './files:/files'], healthcheck: { interval: '60s' } })
    const shop = await site.compose('shop', { services: { web }, volumes: { data: {} } })
    await until(
      async () =>
        /"healthy"/.test(JSON.stringify(await dockerOf(site.n1.host).ask('GET /containers/shop-web-1/json'))),
      { within: 90_000 },
    )
    const fromMs = performance.now()
    t.match(await site.import('shop'), { code: 0 })
    t.strictSame(shop.running(), ['n1 web 1'])
    t.ok(performance.now() - fromMs < 20_000)
  })
})

t.test('after Ctrl-C the present project is finished, and no other begins', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world)
    const [first, second] = [
      await site.compose('first', WITH_VOLUME),
      await site.compose('second', WITH_VOLUME),
    ]
    const process = site.n1.host.spawn(['constellation', 'import', '--all'], {
      cwd: '/root',
      env: { PATH: '/usr/bin' },
    })
    await until(() => first.instances().length > 1)
    process.kill('SIGINT')
    t.equal((await process.ended()).code, 75)
    await first.until('running')
    t.strictSame([first.running(), second.running()], [['n1 web 1'], ['n1 web plain']])
  })
})

t.test(
  'a stack of Portainer is found in the folder of a version, and without the labels for its files',
  async (t) => {
    await simulate(async (world) => {
      const site = await UsedServer.found(world)
      const wiki = await site.portainer('5/v2', 'wiki', WITH_FOLDER, `SECRET=${PASSWORD}\n`)
      await wiki.store('web', '/data/row', 'kept')
      Object.assign(wiki.instance('web').container.labels, {
        'com.docker.compose.project.config_files': '',
        'com.docker.compose.project.environment_file': '',
      })
      await site.sh('docker stop portainer')
      t.match(await site.import('--all'), { code: 0, text: 'Imported: wiki' })
      t.strictSame([await wiki.load('web', '/data/row'), (await wiki.page('web')).mark], ['kept', PASSWORD])
    })
  },
)

t.test('a copy of a stack overwrites no folder', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world)
    const wiki = await site.portainer(3, 'wiki', WITH_FOLDER, 'SECRET=1\n')
    site.n1.host.writeFile('/root/wiki/docker-compose.yml', 'mine')
    t.match(await site.import('wiki --yes'), { code: 1, text: '/root/wiki has other files' })
    t.equal(site.n1.host.readFile('/root/wiki/docker-compose.yml'), 'mine')
    t.match(await site.import('wiki --output /srv/stacks/pages'), {
      code: 0,
      text: 'sudo constellation deploy /srv/stacks/pages --name wiki\n',
    })
    t.strictSame(wiki.running(), ['n1 web 1'])

    await site.portainer(4, 'orphan', WITH_VOLUME, '')
    await site.sh('docker rm -f portainer')
    t.match(await site.import('orphan'), { code: 1, text: 'which no Portainer on this host has' })
  })
})

t.test('a container of docker run becomes a project with all its volumes', async (t) => {
  await simulate(async (world) => {
    const site = await UsedServer.found(world, 2)
    await site.sh(
      `docker run -d --name vault --restart always -p 8080:80 --env 'MARK=${PASSWORD}$x' -v keys:/keys -v /srv/files:/files --label 'price=$5' ${APP}`,
    )
    const docker = dockerOf(site.n1.host)
    const HostConfig = { Binds: ['keys:/keys:ro'], AutoRemove: true }
    await docker.ask('POST /containers/create?name=Cache.1', {
      Image: APP,
      Volumes: { '/unnamed': {} },
      HostConfig,
    })
    await docker.ask('POST /containers/Cache.1/start')
    await site.sh('docker exec vault app write /keys/row named; docker exec vault app write /files/row bound')
    await site.sh(
      'docker exec vault app write /app/note layer; docker exec Cache.1 app write /unnamed/row anonymous',
    )

    t.match(await site.import('vault --dry-run'), { code: 0 })
    await t.rejects(site.sh('cd /root/vault'), Error, 'a dry run writes nothing')
    const { code, text } = await site.import('vault')
    t.equal(code, 0)
    t.match(text, 'Not kept: vault has written /app/note outside its volumes')
    t.notMatch(text + site.n1.host.readFile('/root/vault/compose.yaml'), PASSWORD)
    t.equal(site.modeOf('/root/vault/container.env'), '600')
    const [aside = '', deploy = ''] = commandsIn(text)
    const vault = new Project(site.servers, 'vault')
    await t.rejects(site.sh(deploy), Error, 'no second container starts on the same data')
    t.strictSame(vault.running(), [])
    await site.sh(`${aside}; ${deploy}`)
    t.strictSame(
      [await vault.load('vault', '/keys/row'), await vault.load('vault', '/files/row')],
      ['named', 'bound'],
    )
    t.equal((await vault.page('vault')).mark, `${PASSWORD}$x`)
    t.equal(vault.instance('vault').container.labels.price, '$5')

    const [cache] = JSON.parse(await site.n1.must('import Cache.1 --json')).containers
    t.match(cache, { folder: '/root/cache-1', unexpressed: ['--rm'] })
    for (const command of cache.commands) await site.sh(command)
    t.equal(
      await new Project(site.servers, 'cache-1').load('cache-1', '/unnamed/row'),
      'anonymous',
      'the anonymous volume is kept',
    )
  })
})

t.test('init points to import if Compose projects run', async (t) => {
  await simulate(async (world) => {
    const [n1, n2] = ['n1', 'n2'].map((name) => new Server(world, name, { docker: true })) as [Server, Server]
    registryOf(world).push(APP, APPLICATION)
    t.match(await n2.must('init --no-access --projects'), /Next: sudo constellation deploy /)
    new Project([n1]).write(WITH_VOLUME)
    await n1.host.must(['sh', '-ec', `docker pull --quiet ${APP}; cd /srv/shop; docker-compose up -d`])
    t.match(
      await n1.must('init --no-access --projects'),
      /Next: sudo constellation import, to adopt the 1 Compose project /,
    )
  })
})

/* What is said about backups, and when they are verified. */
import t from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { idle, openSite, PATIENT } from './site.ts'

const shop = (mounts = ['db:/data'], more = {}) => ({
  services: {
    db: idle(mounts, { healthcheck: { test: 'test ! -e /data/sick', interval: '1s', retries: 1 }, ...more }),
  },
  volumes: { db: {}, uploads: {} },
})

t.setTimeout(1_200_000)
const site = await openSite(t)
const { cli, run, inside, deploy, sh, status, reported } = site
const standing = async (name = 'shop') => (await status(name))[0].standing?.state
const repository = site.repositoryOf('shop')

t.test(
  'the first backup is verified, and so is the first with another mount',
  { timeout: 400_000 },
  async (t) => {
    await deploy('shop', shop(), '--on', 'n1', '--healthy-within', '10s')
    await inside(
      'shop',
      'db',
      `cd /data; mkdir -p video/films video/family; echo a >video/films/a; echo b >video/family/b
      echo note >.constellation-notes; busybox head -c 3000000 /dev/urandom >large; busybox ln -s "$(busybox printf 'caf\\351')" odd`,
    )
    const excludes = ['db/video/*', '!db/video/family', '*.lgo'].flatMap((each) => ['--exclude', each])
    const first = await site.protect('shop', ...excludes)
    t.match(first, { code: 0, out: new RegExp(`the repository is ${repository} on n2`) })
    t.match(first.out, /Done: backup to n2: .*nothing matches --exclude "\*\.lgo"/)
    t.match(first.out, /Done: verification from n2: backup \w+ was restored on n2, and got healthy/)
    t.equal(
      /links such as "volumes\/db\/odd"/.test(first.out),
      /^restic 0\.1[0-5]\./.test(await sh('restic version')),
    )
    const saved = await sh('restic -r "$1" --no-cache ls latest', repository)
    t.same(
      ['family/b', 'films', '.constellation-notes'].map((name) => saved.includes(name)),
      [true, false, true],
    )
    t.match(await run('projects shop'), /backup: succeeded .*nothing matches/)
    t.notMatch(await run('projects backup shop'), /verification/)
    await deploy('shop', shop(['db:/data', 'uploads:/uploads']))
    t.match(await run('projects backup shop --no-exclude'), /Saved/)
    t.match(await run('projects backup shop'), /Done: verification/)
    t.equal(await standing(), 'verified')
  },
)

t.test('what-if and drain name the backups that a host holds', { timeout: 400_000 }, async (t) => {
  t.match(
    (await cli('what-if n2')).out,
    /backups of shop +out of reach: the only backups of "shop".*\n.*projects backup shop --to (n3|TARGET)/,
  )
  t.match(await cli('drain n2'), { code: 0, err: /needed +the only backups of "shop"/ })
  await run('uncordon n2')
})

t.test(
  'an application that cannot get healthy in isolation is partly verified',
  { timeout: 400_000 },
  async (t) => {
    // A copy has no devices of the host.
    const needy = {
      devices: ['/dev/null:/dev/needed'],
      healthcheck: { test: 'test -e /dev/needed', interval: '1s', retries: 1 },
    }
    await deploy('needy', shop(undefined, needy), '--on', 'n1', '--healthy-within', '10s')
    const dump = ['--dump', 'db=echo hunter2', '--load', 'db=busybox cat >/data/loaded']
    t.match(await site.protect('needy', ...dump), {
      code: 0,
      out: /its data are whole, but it did not get healthy in isolation: "db"/,
    })
    t.match(await run('projects needy'), /backup: partly verified/)
    await run(`snapshot save ${site.file('state.tgz')}`)
    t.notMatch(
      await sh('zcat -f state.tgz | tar -xO | zcat -f | tr -d "\\0"'),
      /hunter2/,
      safety('the commands are sealed'),
    )
  },
)

t.test(
  'an empty dump fails the backup, and one that does not load fails its verification',
  { timeout: 400_000 },
  async (t) => {
    await run('projects backup needy --dump db=true --load db=true')
    t.match(await cli('projects backup needy'), { code: 1, err: /has printed nothing/ })
    await reported(/the backup of the project "needy" has failed/)
    await run(
      'projects backup needy --dump',
      'db=echo rows',
      '--load',
      'db=busybox cat >/data/rows; echo no index >&2; exit 3',
    )
    t.match(await cli('projects backup needy'), {
      code: 1,
      err: /Failed: verification.*exit code 3: no index.*--ignore-load-errors/,
    })
    t.match(await run('projects needy'), /backup: not verified .*the verification has failed/)
    t.match(await cli('projects restore needy --yes'), { code: 1 })
    t.match(
      await run('projects restore needy --yes --ignore-load-errors'),
      /has ended with exit code 3: \[no index\]/,
    )
    t.equal(await inside('needy', 'db', 'cat /data/rows'), 'rows')
    await run('projects backup needy --verify-every never')
    t.equal(await standing('needy'), undefined)
    await run('projects remove needy --volumes --yes')
  },
)

t.test(
  'a backup that no longer gets healthy, a missing volume and a damaged pack fail the verification',
  { timeout: 400_000 },
  async (t) => {
    const verify = () => cli('projects backup shop --verify')
    await run('projects stop shop')
    await run(`projects cp shop ${site.file('sick', '')} db:/data/`)
    await run('projects backup shop')
    t.match(await verify(), { code: 1, err: /unlike an earlier backup it did not get healthy/ })
    await run('projects run shop db -- rm /data/sick')
    await run('projects start shop')
    await run('projects backup shop')

    await sh(
      `export RESTIC_REPOSITORY="$1"; restic --no-cache restore latest --target whole; rm -r whole/backup/volumes/uploads
      tags=$(restic --no-cache snapshots latest --json | sed 's/.*"tags":\\[\\([^]]*\\)\\].*/\\1/; s/"//g; s/id=[^,]*/id=0badf00d/')
      cd whole; restic --no-cache backup --host shop --tag "$tags" backup`,
      repository,
    )
    t.match(await verify(), { code: 1, err: /does not contain "volumes\/uploads"/ })
    await sh('restic -r "$1" --no-cache forget latest', repository)

    await sh(
      'pack=$(ls -S "$1"/data/*/* | head -n 1); dd if=/dev/zero of="$pack" bs=1000 seek=5 count=3000 conv=notrunc',
      repository,
    )
    t.match(await verify(), { code: 1, err: /the repository is damaged/ })
    await reported(/the verification of a backup of the project "shop" has failed/)
    t.equal(await standing(), 'not-verified', safety('the damage is known'))
    t.match(await run('projects backup shop'), /was repaired.*Done: verification/s)
    t.equal(await standing(), 'verified', safety('the next backup shares no damaged data'))
  },
)

t.test('a verification reads an image that its host has already', { timeout: 400_000 }, async (t) => {
  await deploy('small', shop(), '--on', 'n1')
  t.match(await site.protect('small'), { code: 0, out: /Done: verification/ })
  const spoil =
    'dd if=/dev/zero of="$(ls -S "$1"/data/*/* | head -n 1)" bs=1000 seek=300 count=10 conv=notrunc'
  await sh(spoil, site.repositoryOf('small'))
  const failure = { code: 1, err: /the repository is damaged/ }
  t.match(await cli('projects backup small --verify'), failure, safety('the damage is found'))
  await run('projects remove small --volumes --yes')
})

t.test('damage that a restore or a copy meets ends the state "verified"', { timeout: 400_000 }, async (t) => {
  await deploy('torn', shop(), '--on', 'n1')
  await inside('torn', 'db', 'busybox head -c 30000000 /dev/urandom >/data/large')
  t.match(await site.protect('torn'), { code: 0, out: /Done: verification/ })
  const [{ id }] = JSON.parse(await run('projects backups torn --json')).backups
  const pack = (await sh('ls -S "$1"/data/*/* | head -n 1', site.repositoryOf('torn'))).trim()
  await sh('cp "$1" sound', pack)
  const copy = `projects cp torn db:/data/large ${site.file('large')} --backup ${id}`
  for (const reader of ['projects restore torn --yes', copy]) {
    await sh('dd if=/dev/zero of="$1" bs=1000 count=15000 conv=notrunc', pack)
    t.equal(await standing('torn'), 'verified')
    t.match(await cli(reader), { code: 1, err: /the repository is damaged/ })
    await reported(/the verification of a backup of the project "torn" has failed/)
    t.equal(await standing('torn'), 'not-verified', safety(`after \`${reader}\``))
    await sh('cat sound >"$1"', pack)
    await run('projects backup torn --verify')
  }
  await run('projects remove torn --volumes --yes')
})

t.test(
  'a wrong password and a lost repository are found without a backup',
  { timeout: 400_000 },
  async (t) => {
    // The check of a target follows at once when its host has been away. Otherwise it would take up to half an hour.
    const withoutTarget = async (work) => {
      const [n1, n2] = ['n1', 'n2'].map((name) => site.cluster.agent(name))
      const absences = () =>
        n1.log().filter(({ job, result }) => job === 'backup-check/shop' && /away/.test(result)).length
      const before = absences()
      await n2.kill()
      await until(() => absences() > before, PATIENT)
      t.equal(await standing(), 'unreadable')
      await work()
      await site.cluster.start([n2])
    }
    await withoutTarget(() =>
      sh('echo other >other; restic -r "$1" --no-cache key passwd --new-password-file other', repository),
    )
    await reported(/the backups of the project "shop" cannot be read.*n2.*password does not open/s)
    await withoutTarget(() => sh('rm -r "$1"', repository))
    await reported(/cannot be read.*its repository has vanished/s)
    t.match(await run('projects shop'), /backup: unreadable/)
    t.match((await cli('what-if n1')).out, /no backup remains/)
    t.match(await site.protect('shop'), { code: 0, out: /Done: verification/ })
    t.equal(await standing(), 'verified')
  },
)

t.test('a waiting canary holds up no backup', { timeout: 400_000 }, async (t) => {
  const labels = { 'traefik.enable': 'true', 'traefik.http.services.blog.loadbalancer.server.port': '80' }
  const web = (page) =>
    idle([], {
      network_mode: undefined,
      command: 'httpd -f -h /www',
      stop_signal: 'SIGKILL',
      environment: { page },
      labels,
      ports: ['80'],
    })
  const blog = (page) => ({ services: { db: idle(['db:/data']), web: web(page) }, volumes: { db: {} } })
  await deploy('blog', blog('old'), '--on', 'n1')
  await deploy('blog', blog('new'), '--canary', '10%')
  t.match(await site.protect('blog', '--verify-every', 'never'), { code: 0, out: /Done: backup/ })
  t.match(JSON.parse(await run('projects blog --json')), {
    rollout: { step: 'waiting' },
    copies: [{ state: 'ready' }],
  })
  t.match(JSON.parse(await run('projects backups blog --json')).backups, [{ version: 1 }])
  t.match(await run('projects promote blog'), /Done/)
})

/* Real agents and engines against what they must leave alone. bindfs is the file server, and tmpfs the second disk. */

import { join } from 'node:path'
import t from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { idle, openSite } from '../backups/site.ts'

const SLOW = { timeout: 400_000 }
t.setTimeout(1_200_000)
const site = await openSite(t, { hasPools: true })
const { cli, run, inside, file, sh } = site
const dataOf = (project: string): string => join(site.engines.n1.folder, 'projects', project, 'data')
const flat = ({ code, text }) => `${code} ${text.replace(/\s+/g, ' ')}`
const deploy = (name: string, compose: object, flags = '') => {
  file(`${name}/compose.yaml`, JSON.stringify(compose))
  return cli(`deploy ${file(name)} ${flags}`.trim()).then(flat)
}
const addDisk = (path: string) => sh('mkdir -p "$1"; mount -t tmpfs none "$1"; echo disk >"$1/photo"', path)

async function fileServer(t): Promise<void> {
  await sh('mkdir -p server/photos nas; echo one >server/photos/a; bindfs server nas; ln -s nas/photos link')
  try {
    const compose = { services: { web: idle([`${file('link')}:/photos`]) } }
    t.match(await deploy('album', compose, '--on n1'), /^0 /)
    const refusal = await deploy('album', compose, '--standby')
    t.match(refusal, /^1 .*--standby-exclude.*is on a file server \(fuse/)
    t.notMatch(refusal, '--standby-include')
    t.match(
      await deploy('album', compose, `--standby --standby-include ${file('link')}`),
      /^1 .*cannot include/,
    )
    t.match(flat(await cli('projects move album n2')), /^1 .*is on a file server.*as shared/)
    t.match(flat(await site.protect('album', '--verify-every', 'never')), /^0 /)
    await sh('echo two >nas/photos/a')
    t.match(flat(await cli('projects restore album --yes')), /^1 .*is on a file server/)
    t.equal(
      await sh('ls -A server server/photos | xargs; cat server/photos/a'),
      'server: photos server/photos: a\ntwo',
      safety('the server has its files'),
    )
    const inode = await sh('rm nas/photos/a; stat -c %i server/photos')
    t.match(flat(await cli('projects restore album --yes')), /^0 /)
    t.equal(
      await sh('stat -c %i server/photos; ls server; cat server/photos/a'),
      `${inode}\nphotos\none`,
      'an empty folder is filled in place',
    )
    t.match(await run('projects remove album --volumes --yes'), /file server/)
    t.equal(await sh('cat server/photos/a'), 'one', safety('also after the removal'))
  } finally {
    await sh('umount --lazy nas')
  }
}

async function diskAndSingleFile(t): Promise<void> {
  const data = dataOf('app')
  const compose = { services: { web: idle(['./data:/a']) } }
  t.match(await deploy('app', compose, '--on n1'), /^0 /)
  await sh('echo old >"$1/app.json"', data)
  const docker = `docker -H unix://${site.engines.n1.socket}`
  await sh(
    `${docker} run -d --name reader --network none -v "$1/app.json:/app.json:ro" localhost/bb:1 sleep 999`,
    data,
  )
  const copy = () => cli(`projects cp app ${file('new.json', 'new')} web:/a/app.json`).then(flat)
  t.match(await copy(), /^1 .*is mounted alone.*nothing was copied/)
  await sh(`${docker} rm -f reader`)
  t.match(await copy(), /^0 /)

  await sh(
    `echo begin >db.img; truncate -s 8M db.img; echo end >>db.img
for format in posix gnu; do tar --format=$format --transform s/db/$format/ -Scf - db.img | $C projects cp app - web:/a; cmp db.img "$1/$format.img"; done
ln -s / up; mkdir -p in/up; touch in/up/photo; tar -cf link.tar up; tar -rf link.tar -C in up/photo`,
    data,
  )
  await t.rejects(sh('$C projects cp app - web:/a <link.tar'), /below a link/)

  await addDisk(`${data}/photos`)
  t.match(await deploy('app', compose, '--standby'), /^1 .*--standby-exclude.*another file system mounted at/)
  t.match(flat(await cli('projects move app n2')), /^1 .*another file system mounted at .*--accept-loss/)
  file('both/photos/x', 'x')
  t.match(
    flat(await cli(`projects cp app ${file('both/first', 'x') && file('both')}/. web:/a`)),
    /^1 .*another file system/,
  )
  t.match(flat(await cli('projects move app n2 --accept-loss')), /^0 /)
  t.equal(await inside('app', 'web', 'cat /a/photos/photo'), 'disk')
  await cli('projects data app --delete replaced --yes')
  await run('projects remove app --volumes --yes')
  t.equal(
    await sh('cat "$1/photos/photo" "$1/app.json"; umount "$1/photos"', data),
    'disk\nnew',
    safety('the folder stays under its name'),
  )
}

async function pool(t): Promise<void> {
  const composeOf = (word: string) => {
    const script = `echo start ${word} >>/a/log; trap "echo stop ${word} >>/a/log; exit 0" TERM; sleep 9999 & wait`
    return { services: { web: idle(['./data:/a'], { command: ['sh', '-c', script] }) } }
  }
  t.match(await deploy('kept', composeOf('1'), '--on n1 --standby-on n2 --takeover manual'), /^0 /)
  t.match(await deploy('kept', composeOf('2')), /^0 /)
  await addDisk(`${dataOf('kept')}/photos`)
  await until(async () => /lack the files at "\.\/data\/photos"/.test((await cli('status')).text), {
    within: 120_000,
  })
  t.match(flat(await cli('projects move kept n2')), /^1 .*another file system is mounted at/)
  t.match(
    flat(await cli('projects rollback kept --with-data --yes')),
    /^1 .*another file system is mounted at/,
  )
  await sh('umount "$1/photos"', dataOf('kept'))
  t.match(flat(await cli('projects rollback kept 1 --with-data --yes')), /^0 /)
  t.equal(
    await inside('kept', 'web', 'cat /a/log'),
    'start 1\nstop 1\nstart 1',
    'the rollback has the last write of version 1, and none of version 2',
  )
}

t.test('a disk that is mounted into a pool later', SLOW, pool)
t.test('a folder of a file server, behind a link', SLOW, fileServer)
t.test('a disk inside the data, and a file that is mounted alone', SLOW, diskAndSingleFile)

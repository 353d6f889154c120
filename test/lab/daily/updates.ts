/* Automatic updates from Debian's docker-registry, which wants a login. */
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import { api } from '../contenders/constellation.ts'
import { asAdmin } from '../lab.ts'
import { follow, must, told } from '../projects/findings.ts'
import { REGISTRY, startRegistry, stopRegistry } from '../projects/registry.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'

const IMAGE = `${REGISTRY}/notes`
const ALWAYS = "--auto-update '00:00-24:00 Europe/Berlin'"
/** No release starts on data that the release `migrating` has changed. */
const PROGRAM = `case $$RELEASE in migrating*) touch /data/migrated;; bad) exit 3;; esac
[ ! -e /data/migrated ] || exit 4; trap exit QUIT TERM; sleep 1d & wait`
const APP = {
  image: IMAGE,
  command: ['sh', '-c', PROGRAM],
  volumes: ['data:/data'],
  healthcheck: { test: 'true', interval: '1s' },
}

export const AUTO_UPDATES: readonly Scene<ProjectSite>[] = [
  {
    what: 'a moved tag is listed and told, and all stays well',
    async play(site) {
      await startRegistry(site)
      await eventually('the login works', () =>
        asAdmin(site.lab.hosts[0], `echo sesame | docker login -u ada --password-stdin ${REGISTRY}`),
      )
      await addReceiver(site)
      await publish(site, 'first')
      await site.write('notes', {
        'compose.yaml': JSON.stringify({ services: { app: APP }, volumes: { data: {} } }),
      })
      await site.command('deploy ./notes --on n2 --healthy-within 20s')
      await inApp(site, 'echo kept >/data/note')
      await publish(site, 'second')
      await check(site, /newer image\n/)
      await eventually('it is told', () => site.lab.hosts[0].must("grep 'Newer images for' /root/heard"))
      await site.well()
    },
  },
  {
    what: 'a good image is rolled out after a backup',
    async play(site) {
      const refusal = await site.command(`deploy ./notes ${ALWAYS}`).catch(({ message }) => message)
      must(/needs a snapshot or a backup/.test(refusal), refusal)
      await site.command('projects backup notes --to n3 --every never --verify-every never --yes')
      site.options.tell(await site.command(`deploy ./notes ${ALWAYS}`))
      await update(site, 'good', 3, 'done')
      await runs(site, 'good')
      const { backups } = await api<{ backups: { version: number }[] }>(
        site.lab.hosts[0],
        'projects/notes/backups',
      )
      must(backups.map(({ version }) => version).join() === '1,2', JSON.stringify(backups))
    },
  },
  {
    what: 'a bad image is rolled back, and is still skipped after all agents have restarted',
    async play(site) {
      await update(site, 'bad', 4, 'failed')
      await runs(site, 'good')
      await told(site, 'project-update-failed')
      await site.lab.onAll('systemctl restart constellation')
      await site.voters()
      await eventually('the check answers', () => check(site, /skipped: it failed/))
    },
  },
  {
    what: 'the next image migrates the data and fails, and the command of the finding restores the backup',
    async play(site) {
      await update(site, 'migrating', 5, 'failed')
      await recover(site, 'good')
    },
  },
  {
    what: 'with a standby, that command restores the snapshot',
    async play(site) {
      await publish(site, 'mended')
      // n3 has loaded the layers of this image, so its containerd store cannot inspect it: https://github.com/moby/moby/issues/51566
      await site.command('deploy ./notes --on any --standby-on n1')
      await update(site, 'migrating-again', 7, 'failed')
      await recover(site, 'mended')
      site.options.tell(await site.command('projects history notes'))
      await stopRegistry(site)
    },
  },
]

/** Has n1 send its notifications to a listener on its own loopback, which appends them to /root/heard. */
async function addReceiver(site: ProjectSite): Promise<void> {
  await site.lab.hosts[0].must(`cat >/root/hear <<'END'
timeout 1 cat >>/root/heard; printf 'HTTP/1.0 200 OK\\r\\n\\r\\n'
END
    systemd-run --collect -u receiver systemd-socket-activate -l 127.0.0.1:5001 --accept --inetd sh /root/hear
    cd /etc/constellation; echo http://127.0.0.1:5001/lab | install -g constellation -m 640 /dev/stdin ntfy.url
    echo 'notify: { ntfy: { url_file: /etc/constellation/ntfy.url } }' >>constellation.yaml; systemctl restart constellation`)
  await site.voters()
}

function publish(site: ProjectSite, release: string): Promise<string> {
  const build = `printf 'FROM nginx\\nENV RELEASE=${release}' | docker build -q -t ${IMAGE} -`
  return asAdmin(site.lab.hosts[0], `${build}; docker push -q ${IMAGE}; docker rmi ${IMAGE}`)
}

async function check(site: ProjectSite, expected: RegExp): Promise<void> {
  const out = await site.command('projects outdated --check')
  site.options.tell(out)
  must(expected.test(out), out)
}

/** Publishes a release, and waits until it has become exactly this version. So no other attempt lies between two calls. */
async function update(site: ProjectSite, release: string, version: number, result: string): Promise<void> {
  await publish(site, release)
  const { latest } = JSON.parse(await site.command('projects outdated --check --json')).projects[0].images[0]
  const hasEnded = async (): Promise<void> => {
    const { outcomes, history, autoUpdate } = await api<ProjectDetail>(site.lab.hosts[0], 'projects/notes')
    must(outcomes.find(({ of }) => of === version)?.result === result, JSON.stringify([outcomes, autoUpdate]))
    must(history.find(({ number }) => number === version)?.images[IMAGE] === latest, JSON.stringify(history))
  }
  await eventually(`version ${version} has ended`, hasEnded, 180_000)
}

async function recover(site: ProjectSite, release: string): Promise<void> {
  const found = await told(site, 'project-update-failed')
  must(found.severity === 'fail', found.seen)
  await follow(site, found)
  await runs(site, release)
  await site.well()
}

async function runs(site: ProjectSite, release: string): Promise<void> {
  const out = await inApp(site, 'echo $RELEASE $(cat /data/note)')
  must(out.trim() === `${release} kept`, out)
}

function inApp(site: ProjectSite, script: string): Promise<string> {
  return site.command(`projects exec notes app -- sh -c '${script}' </dev/null`)
}

import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { ROOT } from '../../scripts/package/files.ts'
import { unavailable } from '../real/docker/own-namespace.ts'
import { Hosts, hostsUnavailable } from '../real/hosts/hosts.ts'
import { until } from '../until.ts'
import { ARCHITECTURE, built } from './built.ts'

/** The hosts reach no mirror, so they get the Podman of this machine with its units and libraries. */
const PACK_PODMAN = `programs=$(which podman conmon runc)
  tar -chf podman.tar $programs $(ldd $programs | grep -o '/lib/[^ ]*' | sort -u) \
    $(dpkg -L podman | grep -E 'tmpfiles.d/|system/podman[.]')`
const INSTALL_PODMAN = `tar -xf /mnt/podman.tar -C / --skip-old-files --keep-directory-symlink
  mkdir -p /etc/containers
  printf '[storage]\\ndriver="vfs"\\nrunroot="/run/containers"\\ngraphroot="/var/lib/containers"' >/etc/containers/storage.conf
  systemd-tmpfiles --boot --create podman.conf
  systemctl enable --now podman.socket`
const ROOTLESS = '/run/user/1000/podman.sock'
const START_ROOTLESS = `useradd -m -u 1000 -K SUB_UID_COUNT=0 -K SUB_GID_COUNT=0 owner
  install -d -m 700 -o owner /run/user/1000
  systemd-run --unit rootless --uid owner -E XDG_RUNTIME_DIR=/run/user/1000 podman system service -t 0 unix://${ROOTLESS}`
const RECIPE =
  /^OWNER=.*\n([^`]+)/m.exec(readFileSync(join(ROOT, 'docs/reference/docker.md'), 'utf8'))?.[1] ?? 'false'

const skip = hostsUnavailable() ?? unavailable(['podman', 'conmon', 'runc']) ?? false

t.test('under the unit the agent reaches Podman as the docs say', { skip }, async (t) => {
  const shared = mkdtempSync(join(tmpdir(), 'cst-podman-'))
  cpSync(built(`_${ARCHITECTURE}.deb`), join(shared, 'this.deb'))
  execFileSync('sh', ['-ec', PACK_PODMAN], { cwd: shared, stdio: 'pipe' })
  const hosts = await Hosts.open(shared)
  t.teardown(async () => {
    await hosts.close()
    rmSync(shared, { recursive: true })
  })
  const host = await hosts.boot('n1')
  await host.must(`dpkg -i /mnt/this.deb; constellation init; ${INSTALL_PODMAN}; ${START_ROOTLESS}`)
  const use = (socket: string) =>
    host.must(`systemctl set-environment CONSTELLATION_PROVIDERS_DOCKER=true CONSTELLATION_PROVIDERS_DOCKER_SOCKET=${socket}
      systemctl restart constellation`)
  const connected = () =>
    until(async () => {
      const { engine } = JSON.parse(await host.must('curl -s 127.0.0.1:8500/api/v1/docker'))
      if (!engine.connected)
        throw new Error(await host.must('journalctl -n 12 -u podman -u rootless -u container-engine'))
      return engine.product
    })

  for (const [owner, socket] of Object.entries({ root: '/run/podman/podman.sock', owner: ROOTLESS })) {
    await use(socket)
    const said = await until(() => host.must('constellation doctor | grep -A3 "the engine at"'))
    t.match(said.replace(/\s+/g, ' '), /may not enter.*Podman and rootless engines/, owner)
    t.notMatch(said, 'setup --docker')
    await host.must(`OWNER=${owner} SOCKET=${socket}\n${RECIPE}systemctl try-restart container-engine`)
    await use('/run/container-engine.sock')
    t.equal(await connected(), 'podman', owner)
  }
  const asOther = await host.run(
    'sudo -u nobody curl --unix-socket /run/container-engine.sock http://engine/version',
  )
  t.equal(asOther.code, 7, 'other users cannot connect')
})

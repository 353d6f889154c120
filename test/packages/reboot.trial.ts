import t from 'tap'
import type { Host } from '../real/hosts/host.ts'
import { Hosts, hostsUnavailable } from '../real/hosts/hosts.ts'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import { debOnHost, PACKAGES } from './built.ts'

/** A service that comes up later than the agent, and notes when it stops and starts. The timer fires at once, also after a boot. */
const SET_UP = `cd /etc/systemd/system
printf '%s\\n' '[Service]' 'ExecStartPre=sh -c "sleep 3; date +%%s%%3N >>/root/times"' \\
  'ExecStart=systemd-socket-activate --accept --listen 127.0.0.1:8080 true' 'ExecStop=sh -c "date +%%s%%3N >>/root/times"' \\
  '[Install]' 'WantedBy=multi-user.target' >web.service
mkdir constellation-reboot.timer.d
printf '%s\\n' '[Timer]' 'OnActiveSec=1' 'AccuracySec=1ms' >constellation-reboot.timer.d/soon.conf
sed -i '/^ExecStart=/s/$/ --pause 100ms/' /lib/systemd/system/constellation-reboot.service
systemctl daemon-reload; systemctl enable --now web; rm /root/times
constellation services register --name web --port 8080 --check-tcp 127.0.0.1:8080 --interval 1s`

/** Waits until the host is in service in another boot. A failure shows the journals of `all`, since any host may hold the lock. */
async function isBack(host: Host, boot: string, all: readonly Host[]): Promise<void> {
  const state = async () =>
    JSON.parse(
      await host.must('curl -sf --unix-socket /run/constellation/agent.sock localhost/api/v1/reboot'),
    )
  await until(async () => (await host.booted()) !== boot && (await state()).phase === null, {
    within: 180_000,
    why: () =>
      all.map((each) => each.must('journalctl -n 30 -u constellation-reboot -u constellation').catch(String)),
  })
}

/** Unix milliseconds of the lines in the host's journal that contain this text. */
async function timesOf(host: Host, text: string): Promise<number[]> {
  const lines = await host.must(`journalctl -o short-unix | grep -F '${text}'`)
  return lines.split('\n').map((line) => Number.parseFloat(line) * 1000)
}

t.test('a command of a test does not hold up a reboot', { skip: hostsUnavailable() ?? false }, async (t) => {
  const hosts = await Hosts.open(PACKAGES)
  t.teardown(() => hosts.close())
  const host = await hosts.boot('n1')
  const boot = await host.booted()
  // A shutdown stops all processes only for a moment. This command is stopped long enough for its parent to notice.
  const command = host.run('(sleep 1; systemctl reboot) & kill -STOP $$; sleep 100')
  await until(async () => (await host.must('cat /proc/sys/kernel/random/boot_id')) !== boot, {
    within: 60_000,
  })
  t.not((await command).code, 0, 'the shutdown ends the command')
})

t.test('hosts reboot one at a time', { skip: hostsUnavailable() ?? false }, async (t) => {
  const hosts = await Hosts.open(PACKAGES)
  t.teardown(() => hosts.close())
  const three = await Promise.all([hosts.boot('n1'), hosts.boot('n2'), hosts.boot('n3')])
  const [n1, ...others] = three
  for (const host of three) await host.must(`dpkg -i ${debOnHost()}`)
  const [join = 'false'] = /constellation join \S+/.exec(await n1.must('constellation init')) ?? []
  for (const host of others) await host.must(join)
  await Promise.all(three.map((host) => host.must(SET_UP)))
  await n1.must('constellation access enable')

  await t.test('three timers that fire together', async (t) => {
    const turns = await Promise.all(
      three.map(async (host) => {
        const boot = await host.booted()
        await host.must('touch /run/reboot-required; systemctl enable --now constellation-reboot.timer')
        await isBack(host, boot, three)
        return [
          ...(await timesOf(host, 'drained: clients')),
          ...(await host.must('cat /root/times')).split('\n').map(Number),
          ...(await timesOf(host, '"event":"reboot-finished"')),
        ]
      }),
    )
    const times = turns.sort(([a = 0], [b = 0]) => a - b).flat()
    t.equal(times.length, 12, 'each has rebooted once')
    t.same(
      times,
      times.toSorted((a, b) => a - b),
      safety('drain, stop, start and finish come before the next drain'),
    )
    t.notMatch(await n1.must('constellation members'), /draining|cordoned/)
  })

  await t.test('a command that restarts the agent needs no boot', async (t) => {
    t.match(await n1.run('constellation reboot --pause 0s -- systemctl restart constellation'), {
      code: 0,
      err: 'is in service',
    })
  })

  await t.test(
    'a command that asks for a reboot keeps the turn, also while the shutdown is delayed',
    async (t) => {
      const boot = await n1.booted()
      await n1.must('systemd-run systemd-inhibit --what=shutdown --mode=delay sleep 100')
      await until(() => n1.must('systemd-inhibit --list | grep delay'))
      t.match(await n1.run('constellation reboot --pause 0s -- systemctl reboot'), {
        code: 0,
        err: 'rebooting: ',
      })
      await isBack(n1, boot, three)
    },
  )
})

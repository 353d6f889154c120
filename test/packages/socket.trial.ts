import t from 'tap'
import { Hosts, hostsUnavailable } from '../real/hosts/hosts.ts'
import { until } from '../until.ts'
import { debOnHost, PACKAGES } from './built.ts'

const SETTINGS = 'tls: { auto: true }\naudit: { to: journal }'
/** The group opens the folder of the socket, so only the user id keeps this user out. */
const AS_OTHER = 'setpriv --reuid nobody --regid constellation --clear-groups constellation'

t.test(
  'under the unit root needs no token, and other users do',
  { skip: hostsUnavailable() ?? false },
  async (t) => {
    const hosts = await Hosts.open(PACKAGES)
    t.teardown(() => hosts.close())
    const host = await hosts.boot('n1')
    await host.must(`dpkg -i ${debOnHost()}; constellation init`)
    await host.must(
      `echo '${SETTINGS}' >> /etc/constellation/constellation.yaml; systemctl restart constellation`,
    )
    await until(() => host.must('sudo constellation tls ca > /tmp/root.pem'))
    await host.must('sudo constellation access enable')

    await host.must(
      'systemd-run --on-active=1ms --timer-property=AccuracySec=1ms constellation kv put by timer',
    )
    t.equal(await until(() => host.must('sudo constellation kv get by')), 'timer')
    const asOther = (flags: string) => host.run(`${AS_OTHER} kv put by other ${flags}`)
    t.match(await asOther('--http-addr unix:///run/constellation/agent.sock'), { code: 1, err: /only root/ })
    t.match(await asOther('--ca-file /tmp/root.pem'), { code: 1, err: /Permission denied/ })

    t.match(
      await host.must('sudo constellation audit --match kv/by'),
      /unix:operator +unix +ok.*\n.*anonymous +127.0.0.1 +denied/,
    )
    await until(() => host.must(`journalctl -u constellation | grep '"outcome":"denied"'`))
    t.match((await host.run('sudo constellation doctor')).out, 'the certificate is valid until')
  },
)

/* The probes of a drill through a real Traefik. The fake of the world has neither TLS nor TCP routers. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import t from 'tap'
import { Probes } from '../../../agent/features/reboot/drill/probes.ts'
import { targetsOf } from '../../../agent/features/reboot/drill/targets.ts'
import { inTurns } from '../../../runtime/steps.ts'
import { FakeCatalog, instance } from '../../providers/traefik/fixtures.ts'
import { viewOf } from '../../providers/traefik/views.ts'
import { until } from '../../until.ts'
import { ENTRANCE, traefikWithDocuments } from './traefik.ts'

const PORTS = { http: ENTRANCE.port, https: 8443 }
const PROGRAM_PORT = 9000
const LABELS = {
  db: ['tcp.routers.db.rule=HostSNI(`db`)', 'tcp.routers.db.tls=true'],
  safe: ['http.routers.safe.rule=Host(`safe`)', 'http.routers.safe.tls=true'],
  web: ['http.routers.web.rule=Host(`web`)'],
}

t.test('a drill probes routes by HTTP and HTTPS, and names a TCP route as left out', async (t) => {
  let secureStatus = 200
  const program = createServer(({ headers }, response) =>
    response.writeHead(headers['x-forwarded-proto'] === 'https' ? secureStatus : 204).end(),
  ).listen(PROGRAM_PORT, '127.0.0.1')
  await once(program, 'listening')
  t.teardown(() => void program.close().closeAllConnections())
  const instances = Object.entries(LABELS).map(([service, labels]) => {
    const tags = ['enable=true', ...labels].map((label) => `traefik.${label}`)
    return instance({ service, address: '127.0.0.1', port: PROGRAM_PORT, tags })
  })
  const document = viewOf(new FakeCatalog(instances)).current()
  const serve = await traefikWithDocuments(t, `--entryPoints.websecure.address=127.0.0.1:${PORTS.https}`)
  await serve(String(document.body))

  const probes = new Probes(await inTurns(targetsOf(document, 'n2', 'any')), { address: null, ports: PORTS })
  const end = new AbortController()
  await probes.takeBaseline(end.signal)
  t.strictSame(
    probes.all.map(({ url, baseline, whyNotProbed }) => [url, baseline ?? whyNotProbed]),
    [
      ['http://web/', 204],
      ['https://safe/', 200],
      ['tcp.routers.db', 'it is a TCP route'],
    ],
  )

  const figures = () => probes.active.map(({ tally }) => tally.figures)
  const running = probes.run(end.signal)
  await until(() => figures().every(({ requests }) => requests > 0))
  t.has(figures(), [{ failures: 0 }, { failures: 0 }])
  secureStatus = 500
  await until(() => figures()[1].failures > 0)
  end.abort()
  await running
  t.has(figures(), [{ failures: 0 }, { lastFailure: 'status 500' }])
})

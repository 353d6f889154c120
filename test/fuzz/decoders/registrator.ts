import { translate } from '../../../providers/docker/catalog/translate.ts'
import { fc } from '../../fast-check.ts'
import { container, OPTIONS } from '../../providers/docker/fixtures.ts'
import type { NamedProperty } from './property.ts'

const KEYS = 'NAME TAGS IGNORE ID CHECK_HTTP CHECK_HTTPS CHECK_TCP CHECK_INTERVAL CHECK_TIMEOUT __proto__'
const labels = fc.dictionary(
  fc
    .tuple(
      fc.constantFrom('', '81_', '443_', '0_', '00081_', '99999_'),
      fc.oneof({ weight: 5, arbitrary: fc.constantFrom(...KEYS.split(' ')) }, fc.string()),
    )
    .map(([port, key]) => `SERVICE_${port}${key}`),
  fc.oneof(
    fc.constantFrom('', 'shop', '/up', '//other/', '@other', '5s', '0', '-1s', 'a,,b', 'x'.repeat(5000)),
    fc.string({ unit: 'binary' }),
  ),
)

function read(given: Readonly<Record<string, string>>): ReturnType<typeof translate> {
  const ports = { '81/tcp': [':8081'], '443/tcp': [':8443'] }
  return translate(container({ labels: given, ports }), { ...OPTIONS, exposeByDefault: true })
}

/** The labels of registrator. */
export const REGISTRATOR_PROPERTIES: readonly NamedProperty[] = [
  {
    name: "registrator's labels hide a container by IGNORE, or give a service and a check on one of its ports",
    property: fc.property(labels, (given) => {
      const { service, probe, reason } = read(given)
      if (service === null) return /IGNORE is set/.test(reason)
      if (given.SERVICE_IGNORE || service.name === '' || ![8081, 8443].includes(service.port)) return false
      return probe === null || (probe.place?.port === service.port && probe.intervalMs > 0)
    }),
  },
  {
    name: "registrator's labels do not move the port of a route",
    property: fc.property(
      labels,
      (given) => read({ ...given, 'traefik.enable': 'true' }).service?.port === 8081,
    ),
  },
]

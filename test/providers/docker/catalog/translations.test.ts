import t from 'tap'
import { Translations } from '../../../../providers/docker/catalog/translations.ts'
import { CALLED_LABEL } from '../../../../providers/traefik/targets/own-objects.ts'
import { container, OPTIONS } from '../fixtures.ts'

const { lookUp: _, ...SETTINGS } = { ...OPTIONS, called: new Map() }

function byId(...containers) {
  return new Map(containers.map((each) => [each.id, each]))
}

function publishing(id: string, port: number) {
  return container({ id, name: id, ports: { '80/tcp': [`0.0.0.0:${port}`] } })
}

t.test('only a container that was inspected again is translated again', async (t) => {
  const [translations, a] = [new Translations(), publishing('a', 8080)]
  const [before] = translations.of(byId(a, publishing('b', 8081)), SETTINGS)
  const [first, second] = translations.of(byId(publishing('b', 8082), a), { ...SETTINGS, called: new Map() })
  t.equal(first, before)
  t.equal(second.service.port, 8082)
})

t.test('a changed setting reaches every container', async (t) => {
  const [translations, all] = [new Translations(), byId(publishing('a', 8080))]
  const serviceWith = (more: object) => translations.of(all, { ...SETTINGS, ...more })[0].service
  t.equal(serviceWith({}).address, '10.0.0.1')
  t.equal(serviceWith({ nodeAddress: '10.0.0.2' }).address, '10.0.0.2')
  t.equal(serviceWith({}).labels[CALLED_LABEL], undefined)
  t.equal(serviceWith({ called: new Map([['a/a', new Set([80])]]) }).labels[CALLED_LABEL], 'a:80')
})

t.test('a container in the network of another follows the changes of that one', async (t) => {
  const translations = new Translations()
  const guest = container({ id: 'a', name: 'a', mode: 'container:vpn', exposed: ['80/tcp'], networks: {} })
  const portBeside = (port: number) =>
    translations.of(byId(guest, publishing('vpn', port)), SETTINGS)[0].service.port
  t.strictSame([portBeside(8080), portBeside(8081)], [8080, 8081])
})

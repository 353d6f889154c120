import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { parse } from 'yaml'
import { inProcess } from './run.ts'

/** A host without an agent, and a token that names `address`. */
async function founder(t: Test, mesh: string, address: string) {
  const folder = t.testdir({ 'c.yaml': `data_dir: data\nmesh: { ${mesh} }\n` })
  const [config, file] = [join(folder, 'c.yaml'), join(folder, 'token')]
  const token = (await inProcess('invite', 'prepare', address)).out.trim()
  writeFileSync(file, token)
  return {
    config,
    file,
    token,
    init: (...flags: string[]) => inProcess('init', '--config', config, ...flags),
    mesh: () => parse(readFileSync(config, 'utf8')).mesh,
  }
}

t.test('the address of the token is advertised', async (t) => {
  for (const [address, listen] of [
    ['127.0.0.1:17101', '127.0.0.1:17101'],
    ['first.invalid:17101', '0.0.0.0:17101'],
    ['203.0.113.9:17101', '0.0.0.0:17101'],
  ] as const) {
    await t.test(address, async (t) => {
      const { file, init, mesh } = await founder(t, 'listen: 127.0.0.1:17101', address)
      const { code, out } = await init('--invitation', file)
      t.equal(code, 0)
      t.same(mesh(), { listen, advertise: address })
      t.notMatch(out, 'the invitation sends')
    })
  }
})

t.test('an address that is given or configured wins, with a warning', async (t) => {
  for (const [setting, ...flags] of [
    ['advertise: 127.0.0.1:17102'],
    ['', '--advertise', '127.0.0.1:17102'],
  ] as const) {
    await t.test(setting || 'flag', async (t) => {
      const { file, init, mesh } = await founder(t, setting, 'first.invalid')
      const { out } = await init('--invitation', file, ...flags)
      t.match(out, /the invitation sends hosts to first.invalid:7946, .* 127.0.0.1:17102/)
      t.equal(mesh().advertise, '127.0.0.1:17102')
    })
  }
})

t.test('the command to repeat has the invitation and its terms, but not the token', async (t) => {
  const { config, file, token, init } = await founder(t, '', '127.0.0.1:17101')
  const { out } = await init('--invitation', file, '--uses', '2', '--ttl', '5m')
  t.match(out, `constellation init --config ${config} --invitation ${file} --uses 2 --ttl 5m\n`)
  const direct = await init('--invitation', token)
  t.match(direct.out, '--invitation TOKEN\n')
  t.notMatch(direct.out, token)
})

// @long: run by `npm run test:long`

import { join } from 'node:path'
import { build } from 'esbuild'
import t from 'tap'
import { bundleOptions } from '../../../scripts/build.ts'

const ROOT = join(import.meta.dirname, '../../..')
const MODEM = 'discovery/health/probes/docker-modem.ts'

t.test('the bundle loads dockerode on demand, and with it neither SSH nor gRPC', async (t) => {
  const options = bundleOptions(join(ROOT, 'agent/main.ts'), [])
  const { inputs } = (await build({ ...options, absWorkingDir: ROOT, write: false, metafile: true })).metafile
  const importsOf = (target: RegExp): string[] =>
    Object.entries(inputs)
      .filter(([file]) => !file.includes('node_modules/'))
      .flatMap(([file, { imports }]) =>
        imports.filter(({ path }) => target.test(path)).map(({ kind }) => `${file} ${kind}`),
      )
  t.strictSame(
    [...new Set(importsOf(/node_modules\/docker(ode|-modem)\//))],
    [`${MODEM} import-statement`],
    'one file imports the packages',
  )
  t.strictSame(importsOf(/docker-modem\.ts$/), ['discovery/health/probes/docker-client.ts dynamic-import'])

  const loaded = new Set([MODEM])
  for (const file of loaded) for (const { path } of inputs[file]?.imports ?? []) loaded.add(path)
  const within = (files: Iterable<string>, name: string): boolean =>
    [...files].some((file) => file.includes(`node_modules/${name}/`))
  t.ok(within(loaded, 'dockerode'))
  for (const name of ['ssh2', '@grpc', 'protobufjs']) t.notOk(within(loaded, name), name)
  t.ok(within(Object.keys(inputs), '@grpc/grpc-js'), 'the gRPC check keeps its library')
})

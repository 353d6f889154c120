import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { build, type Plugin } from 'esbuild'

const ROOT = join(import.meta.dirname, '..')

/** Packages that a library imports for features that this program never uses, by the name of that library. */
const LEFT_OUT: Readonly<Record<string, readonly string[]>> = {
  // Diagnostics.
  '@grpc/grpc-js': ['@grpc/proto-loader'],
  // A hash in WebAssembly that its default cryptography does not call.
  '@libp2p/noise': ['@chainsafe/as-sha256'],
  // More colours for its own log.
  debug: ['supports-color'],
  // Builds with BuildKit.
  dockerode: ['@grpc/grpc-js', '@grpc/proto-loader', 'protobufjs'],
  // DOCKER_CERT_PATH. The package also lacks a licence text.
  'docker-modem': ['split-ca'],
  // Its own compilers of schemas, `inject`, the versions that a registered plugin asks for, and servers other than plain HTTP.
  fastify: [
    '@fastify/ajv-compiler',
    '@fastify/fast-json-stringify-compiler',
    'light-my-request',
    'semver',
    'node:http2',
    'node:https',
  ],
  // ~/.pgpass, the native client, and sockets of Cloudflare Workers.
  pg: ['pgpass', 'pg-native', 'pg-cloudflare'],
  // Exemplars, and the Pushgateway.
  'prom-client': ['@opentelemetry/api', 'https'],
}

/** Replaces those imports by an empty module. Other importers still get the package. */
export function leaveOut(): Plugin {
  return {
    name: 'leave-out',
    setup(context) {
      for (const [library, packages] of Object.entries(LEFT_OUT)) {
        context.onResolve({ filter: new RegExp(`^(?:${packages.join('|')})$`) }, ({ path, importer }) =>
          importer.includes(`/node_modules/${library}/`) ? { path, namespace: 'left-out' } : null,
        )
      }
      context.onLoad({ filter: /.*/, namespace: 'left-out' }, () => ({ contents: 'module.exports = {}' }))
    },
  }
}

const FIRST_USE = /onFirstUse<\s*typeof import\(('[^']+')\)\s*>\(\s*import\.meta,\s*\1,?\s*\)/g

/** Rewrites each call of `runtime/on-first-use.ts`, which esbuild cannot follow. `loading` makes an expression of a quoted specifier. */
export function firstUseBy(loading: (specifier: string) => string): Plugin {
  return {
    name: 'first-use',
    setup(context) {
      context.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const text = readFileSync(path, 'utf8')
        const contents = text.replace(
          FIRST_USE,
          (_, name) => `((loaded) => () => (loaded ??= ${loading(name)}))()`,
        )
        return contents === text ? null : { contents, loader: 'ts' }
      })
    },
  }
}

/** Gives the agent a `Type` of typebox with only the builders that it names. The whole one brings a parser of TypeScript along. */
export function shakeTypebox(): Plugin {
  return {
    name: 'shake-typebox',
    setup(context) {
      context.onResolve({ filter: /^typebox$/ }, ({ path }) => ({ path, namespace: 'shaken' }))
      context.onLoad({ filter: /.*/, namespace: 'shaken' }, () => {
        const names = globSync(join(ROOT, '{agent,providers}/**/*.ts')).flatMap(
          (file) => readFileSync(file, 'utf8').match(/(?<=\bType\.)[A-Z]\w*(?=[(<])/g) ?? [],
        )
        const fields = [...new Set(names)].map((name) => `${name}: all.${name}`)
        return shaken(`import * as all from 'typebox'; export const Type = { ${fields} }`)
      })
    },
  }
}

async function shaken(contents: string): Promise<{ readonly contents: string }> {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: ROOT },
    bundle: true,
    platform: 'node',
    format: 'esm',
    write: false,
  })
  return { contents: outputFiles.map(({ text }) => text).join('') }
}

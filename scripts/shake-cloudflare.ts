import { build, type Plugin } from 'esbuild'

/**
 * Bundles the used part of the package `cloudflare` by itself first. Behind a dynamic import esbuild keeps a stub for each module of
 * the package, used or not, which makes it several times as large.
 */
export function shakeCloudflare(): Plugin {
  return {
    name: 'shake-cloudflare',
    setup(context) {
      context.onLoad({ filter: /[\\/]public-dns[\\/]cloudflare[\\/]sdk\.ts$/ }, async ({ path }) => {
        const { outputFiles } = await build({
          entryPoints: [path],
          bundle: true,
          platform: 'node',
          format: 'esm',
          legalComments: 'inline',
          write: false,
        })
        return { contents: outputFiles.map(({ text }) => text).join(''), loader: 'js' }
      })
    },
  }
}

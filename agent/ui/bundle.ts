import { hash } from 'node:crypto'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { build } from 'esbuild'

/** The web UI as one document, with its script and styles inside. */
export interface BuiltPage {
  readonly gzipBase64: string
  /** Its Content-Security-Policy. */
  readonly policy: string
  readonly etag: string
  /** The files of libraries in it, for their licences. */
  readonly libraries: readonly string[]
}

const ICON = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16" fill="#4a7fcb"><path d="M3 12 7 3l6 7z" fill="none" stroke="#4a7fcb"/><circle cx="3" cy="12" r="2"/><circle cx="7" cy="3" r="2"/><circle cx="13" cy="10" r="2"/></svg>`

/**
 * Builds the web UI from `page/`. An agent that runs from source does this at the first visit. For a release, `scripts/build.ts`
 * replaces this module by its result.
 */
export async function buildPage(): Promise<BuiltPage> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: join(import.meta.dirname, '../..'),
    entryPoints: ['agent/ui/page/main.tsx', 'agent/ui/page/styles/page.css'],
    outdir: 'unused',
    bundle: true,
    minify: true,
    write: false,
    metafile: true,
    format: 'esm',
    target: ['chrome120', 'firefox128', 'safari17.4'],
  })
  const output = (ending: string): string => outputFiles.find(({ path }) => path.endsWith(ending))?.text ?? ''
  const [script, style] = [output('.js'), output('.css')]
  const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Constellation</title>
<link rel="icon" href="data:image/svg+xml,${encodeURIComponent(ICON)}">
<style>${style}</style>
<script type="module">${script}</script>
<div id="page"></div>
<noscript>The web UI needs JavaScript. On a host, "constellation status" tells the same.</noscript>
</html>
`
  const policy = [
    "default-src 'none'",
    `script-src 'sha256-${hash('sha256', script, 'base64')}'`,
    `style-src 'sha256-${hash('sha256', style, 'base64')}'`,
    "connect-src 'self'",
    'img-src data:',
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ]
  return {
    gzipBase64: gzipSync(html, { level: 9 }).toString('base64'),
    policy: policy.join('; '),
    etag: `W/"${hash('sha256', html, 'base64url').slice(0, 22)}"`,
    libraries: Object.keys(metafile.inputs).filter((file) => file.includes('node_modules/')),
  }
}

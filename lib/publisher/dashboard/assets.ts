/** Loads the page and its libraries from the installed package. */
import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { extname } from 'node:path'

export interface Asset {
  readonly type: string
  readonly body: string
}

/** Import specifiers of the page, and the ES modules that they stand for. */
const libraries = {
  preact: 'preact',
  'preact/hooks': 'preact/hooks',
  uplot: 'uplot/dist/uPlot.esm.js'
}
const importMap = JSON.stringify({
  imports: Object.fromEntries(Object.keys(libraries).map((name) => [name, `./vendor/${name}.js`]))
})

export const contentSecurityPolicy = [
  "default-src 'none'",
  `script-src 'self' 'sha256-${createHash('sha256').update(importMap).digest('base64')}'`,
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'"
].join('; ')

const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Upswell</title>
<link rel="icon" href="icon.svg">
<link rel="stylesheet" href="vendor/uplot.css">
<link rel="stylesheet" href="style.css">
<script type="importmap">${importMap}</script>
<script type="module" src="main.js"></script>
<body><noscript>This page needs JavaScript. Without it, use ota-publish nodes.</noscript></body>
</html>
`

const types: Readonly<Record<string, string>> = { '.css': 'text/css', '.svg': 'image/svg+xml' }

/** Every static response by URL path. Requests never reach the file system. */
export async function loadAssets(): Promise<ReadonlyMap<string, Asset>> {
  const compiled = new URL('./page/', import.meta.url)
  // tsc does not copy other files to dist, but the package includes the sources.
  const sources = new URL('../../../../lib/publisher/dashboard/page/', import.meta.url)
  const assets = new Map<string, Asset>([['/', { type: 'text/html', body: html }]])
  const add = async (name: string, url: URL | string): Promise<void> => {
    const type = types[extname(name)] ?? 'text/javascript'
    assets.set(`/${name}`, { type, body: await readFile(new URL(url), 'utf8') })
  }
  for (const name of await readdir(compiled)) {
    if (name.endsWith('.js')) await add(name, new URL(name, compiled))
  }
  for (const name of ['style.css', 'icon.svg']) await add(name, new URL(name, sources))
  for (const [name, module] of Object.entries(libraries)) {
    await add(`vendor/${name}.js`, import.meta.resolve(module))
  }
  await add('vendor/uplot.css', import.meta.resolve('uplot/dist/uPlot.min.css'))
  return assets
}

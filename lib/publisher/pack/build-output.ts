/** Recognises the paths that git ignores because a package manager or a build writes them. */

/** Everything in these ships, whichever pattern makes git ignore it. */
const dependencyFolders = `node_modules bower_components jspm_packages .yarn vendor site-packages
  __pypackages__ .venv venv *.egg-info *.dist-info __pycache__`
/** These ship if git ignores them as a whole. A folder such as `build` can also hold sources. */
const buildFolders = `dist build out target _build _site deps .gradle .next .nuxt .output .svelte-kit
  .astro .angular .vite .turbo .parcel-cache .react-router .pytest_cache .mypy_cache .ruff_cache
  .phpunit.cache static staticfiles public/assets public/build public/packs public/vite public/css
  public/js assets/builds bootstrap/ssr framework/views tmp/cache`
/**
 * Laravel's `bootstrap/cache/config.php` is missing on purpose: it has the values of `.env`. The
 * secret that Rails writes to `tmp` during a build is never used in production.
 */
const buildFiles = `next-env.d.ts *.tsbuildinfo .pnp.cjs .pnp.loader.mjs .yarn-integrity .eslintcache
  *.pyc *.mo *.so *.node *.class *.jar *.war package-lock.json yarn.lock pnpm-lock.yaml *.lock
  .python-version .ruby-version .bundle/config tmp/local_secret.txt tmp/development_secret.txt
  bootstrap/cache/packages.php bootstrap/cache/services.php bootstrap/cache/events.php
  bootstrap/cache/routes*.php mix-manifest.json .phpunit.result.cache .DS_Store Thumbs.db
  .gitignore .gitkeep .keep ota.json params.json .otaignore .otaexec`

/** Browsers load these. A dump, an archive or a document is never among them. */
const scriptFiles = '*.js *.mjs *.cjs *.css'
const assetFiles = `${scriptFiles} *.map *.wasm *.woff *.woff2 *.ttf *.otf *.eot *.svg *.png *.jpg
  *.jpeg *.gif *.webp *.avif *.ico`
const pageFiles = '*.html *.json *.txt *.xml *.webmanifest'
/** A part of a name with a digit, or eight characters of base64 before the extension. */
const hashInName = /\d|[-.](?=[\w-]{0,7}[A-Z])[\w-]{8}\./

function anyOf(names: string, end: string): RegExp {
  const choices = names
    .split(/\s+/)
    .join('|')
    .replaceAll('.', String.raw`\.`)
    .replaceAll('*', '[^/]*')
  return new RegExp(`(?<=^|/)(?:${choices})${end}`)
}

const dependencyFolder = anyOf(dependencyFolders, '(?=/)')
const buildFolder = anyOf(buildFolders, '(?=/)')
const buildFile = anyOf(buildFiles, '$')
const compressed = String.raw`(?:\.gz|\.br|\.zst)?$`
const scriptFile = anyOf(scriptFiles, compressed)
const assetFile = anyOf(assetFiles, compressed)
const webFile = anyOf(`${assetFiles} ${pageFiles}`, compressed)

/** Whether a bundler may have written the file under a name that changes with each build. */
export function isHashedAsset(path: string): boolean {
  return assetFile.test(path) && hashInName.test(path)
}

/** Such a file shows that its folder holds a bundler's output. Images could as well be uploads. */
export function isHashedScript(path: string): boolean {
  return scriptFile.test(path) && hashInName.test(path)
}

export function isWebFile(path: string): boolean {
  return webFile.test(path)
}

/** Whether the file ships wherever it is. */
export function isDependencyOrBuildFile(path: string): boolean {
  return dependencyFolder.test(path) || buildFile.test(path)
}

/** The outermost build folder around a file, and the length of the path before its usual name. */
export function buildFolderOf(
  path: string
): { readonly folder: string; readonly nameAt: number } | null {
  const found = buildFolder.exec(path)
  return found && { folder: path.slice(0, found.index + found[0].length), nameAt: found.index }
}

/** The source of a compiled Python file, whose strings it contains. */
export function pythonSourceOf(path: string): string {
  return path.replace(/(?<=^|\/)__pycache__\/([^/.]+)\.[^/]*pyc$/, '$1.py')
}

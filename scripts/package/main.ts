// `npm run package`: builds the .deb and the archive, with the LTS Node or for each given binary.
import { createHash } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { buildPackages, formats, type Format } from './build.ts'
import { architectureOf } from './elf.ts'
import { repository } from './files.ts'
import { fetchNode, supportWarning, versionOf } from './runtime.ts'
import { hasMicromamba, PackageError } from './tools.ts'

const usage = 'npm run package -- [--node BINARY]... [--format deb|archive] [--out DIR] [--quick]'
const maxBytes = 45_000_000

function parseFlags() {
  try {
    return parseArgs({
      options: {
        node: { type: 'string', multiple: true },
        format: { type: 'string', multiple: true },
        out: { type: 'string', default: join(repository, 'build/packages') },
        quick: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false }
      }
    }).values
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    throw new PackageError(`${error.message}\nusage: ${usage}`)
  }
}

function parseFormat(name: string): Format {
  const format = formats.find((known) => known === name)
  if (format === undefined) throw new PackageError(`--format must be ${formats.join(' or ')}`)
  return format
}

function defaultFormats(): readonly Format[] {
  if (hasMicromamba()) return formats
  process.stderr.write('warning: building only the .deb; the archive needs micromamba\n')
  return ['deb']
}

/** Covers every package in the folder, so that architectures can be built one after the other. */
function writeChecksums(out: string): void {
  const names = readdirSync(out).filter((name) => /^upswell.*\.(?:deb|tar\.xz)$/.test(name))
  const lines = names.toSorted().map((name) => {
    const sum = createHash('sha256').update(readFileSync(join(out, name)))
    return `${sum.digest('hex')}  ${name}\n`
  })
  writeFileSync(join(out, 'SHA256SUMS'), lines.join(''))
}

async function main(folder: string): Promise<void> {
  const { node: given, format, out, quick, help } = parseFlags()
  if (help) return void process.stdout.write(`usage: ${usage}\n`)
  if (process.platform !== 'linux') {
    throw new PackageError(
      'building the packages needs Linux; the CI workflow also builds them (see docs/servers.md)'
    )
  }
  const options = {
    formats: format?.map(parseFormat) ?? defaultFormats(),
    out,
    level: quick ? 0 : 6
  }
  const nodes = given ?? [await fetchNode(join(folder, 'node'))]
  if (new Set(nodes.map(architectureOf)).size < nodes.length) {
    throw new PackageError('give one --node for each architecture')
  }
  for (const node of nodes) {
    const version = versionOf(node)
    const warning = supportWarning(version, Date.now())
    if (warning !== null) process.stderr.write(`warning: ${warning}\n`)
    for (const file of buildPackages({ ...options, node })) {
      const { size } = statSync(file)
      process.stdout.write(`${file}  ${(size / 1e6).toFixed(1)} MB, with Node ${version}\n`)
      if (size >= maxBytes && !quick) throw new PackageError(`the limit is ${maxBytes / 1e6} MB`)
    }
  }
  writeChecksums(out)
}

const scratch = mkdtempSync(join(tmpdir(), 'upswell-node-'))
try {
  await main(scratch)
} catch (error) {
  if (!(error instanceof PackageError)) throw error
  process.stderr.write(`error: ${error.message}\n`)
  process.exitCode = 1
} finally {
  rmSync(scratch, { recursive: true, force: true })
}

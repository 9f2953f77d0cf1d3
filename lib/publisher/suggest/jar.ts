/** Guesses how to run a jar. */
import { text } from 'node:stream/consumers'
import { KIB } from '../../core/base/units.ts'
import type { AppFolder } from './app-folder.ts'
import { guessOf, type Guess } from './guess.ts'

/** The top of a release, and where Maven and Gradle put their output. */
const jarFolders = ['', 'target', 'build/libs']
const manifestBytesMax = 1_024 * KIB
/** Frameworks by their trace in the manifest, with the property that sets their port. */
const frameworks = [
  [/^Spring-Boot-|org\.springframework\.boot/m, 'server.port'],
  [/^Main-Class: io\.quarkus/m, 'quarkus.http.port']
] as const

/** Null unless there is one jar, or one with a main class. */
export async function guessJar(folder: AppFolder): Promise<Guess | null> {
  const paths = (await Promise.all(jarFolders.map((name) => folder.list(name))))
    .flat()
    .filter((path) => /\.[jw]ar$/.test(path) && !/(?:^|\/)original-/.test(path))
  const jars = await Promise.all(
    paths.map(async (path) => ({ path, manifest: await readManifest(`${folder.path}/${path}`) }))
  )
  const runnable = jars.filter(({ manifest }) => /^Main-Class:/m.test(manifest))
  const [jar, ...others] = runnable.length > 0 ? runnable : jars
  if (jar === undefined || others.length > 0) return null
  const notes = ['Each node needs "java" on its PATH.']
  if (runnable.length === 0) notes.push(`${jar.path} names no Main-Class: start it with -cp.`)
  const property = frameworks.find(([trace]) => trace.test(jar.manifest))?.[1]
  const known = { notes, isSingleFile: true }
  if (property === undefined) return guessOf(['java', '-jar', jar.path], known)
  return guessOf(['java', `-D${property}=\${PORT}`, '-jar', jar.path], {
    ...known,
    port: { tag: 'proxied', number: null, isHttp: true }
  })
}

/** Empty if the file is not a jar with a manifest. */
async function readManifest(path: string): Promise<string> {
  const { default: yauzl } = await import('yauzl')
  try {
    const zip = await yauzl.openPromise(path, { autoClose: false })
    try {
      for await (const entry of zip.eachEntry()) {
        if (entry.fileName !== 'META-INF/MANIFEST.MF') continue
        if (entry.uncompressedSize > manifestBytesMax) break
        return await text(await zip.openReadStreamPromise(entry))
      }
      return ''
    } finally {
      zip.close()
    }
  } catch (error) {
    // The suggestion then says that the jar has no main class.
    if (error instanceof Error) return ''
    throw error
  }
}

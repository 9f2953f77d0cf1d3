import { readFile } from 'node:fs/promises'
import { fromText, type Bytes } from '../../core/base/bytes.ts'
import { errorCode } from '../../core/base/errors.ts'
import {
  authorityFiles,
  systemAuthorityFiles,
  type Environment
} from '../../core/base/proxy-settings.ts'

/**
 * The certificates in the files that the variables name, or null. A key in such a file is left out,
 * and so is the system's store, which the node reads itself.
 */
export async function privateAuthorities(
  env: Environment,
  warn: (text: string) => void
): Promise<Bytes | null> {
  const certificates: string[] = []
  for (const file of authorityFiles(env).filter((path) => !systemAuthorityFiles.includes(path))) {
    const text = await readFile(file, 'utf8').catch((error: unknown) => {
      warn(`the certificate file ${file} cannot be read (${errorCode(error)}), so it is not saved`)
      return null
    })
    const found = text?.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)
    if (found === null) warn(`${file} has no certificate in PEM format, so it is not saved`)
    certificates.push(...(found ?? []))
  }
  return certificates.length === 0 ? null : fromText(`${[...new Set(certificates)].join('\n')}\n`)
}

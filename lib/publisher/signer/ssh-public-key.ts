import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { ed25519Key } from './ssh-agent.ts'

/**
 * Parses an OpenSSH public key file: `ssh-ed25519 BASE64 COMMENT`. Throws `BAD_KEY` for other key
 * types, including `sk-` keys, which do not produce plain Ed25519 signatures.
 */
export function readSshPublicKey(line: string, fileName: string): Bytes {
  const [kind = '', base64 = ''] = line.trim().split(/\s+/)
  const key = ed25519Key(new Uint8Array(Buffer.from(base64, 'base64')))
  if (kind === 'ssh-ed25519' && key !== null) return key
  const found = /^[a-z0-9@.-]{1,64}$/.test(kind) ? `a key of kind ${kind}` : 'no OpenSSH public key'
  throw new OtaError('BAD_KEY', `${fileName} holds ${found}, need ssh-ed25519`, {
    hint: 'create one with ssh-keygen -t ed25519 -f FILE, then pass --public FILE.pub'
  })
}

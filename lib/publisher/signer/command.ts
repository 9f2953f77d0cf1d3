import { spawn } from 'node:child_process'
import { concat, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { errnoOf } from '../../host/system/system-errors.ts'

/** A raw Ed25519 signature. */
const SIGNATURE_BYTES = 64
/** Larger than a signature, so the error can report the size of unexpected output. */
const OUTPUT_BYTES_MAX = 4_096

export interface SignCommand {
  /** The program and its arguments, run without a shell. */
  readonly argv: readonly string[]
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

/**
 * Pipes `message` to a program and returns its unverified 64-byte signature. Stderr is inherited
 * for PIN or touch prompts. Throws `TIMEOUT`, or `SIGNER_FAILED` on a spawn failure, non-zero exit
 * or wrong output size.
 */
export async function signWithCommand(command: SignCommand, message: Bytes): Promise<Bytes> {
  const name = command.argv[0] ?? ''
  const { exit, output } = await run(command, message)
  if (exit !== '0') {
    throw new OtaError('SIGNER_FAILED', `the signing program ${name} exited with ${exit}`, {
      hint: 'nothing was signed; see its output above'
    })
  }
  if (output.byteLength === SIGNATURE_BYTES) return output
  const count = output.byteLength > OUTPUT_BYTES_MAX ? 'more than 4096' : output.byteLength
  const have = `${count} ${count === 1 ? 'byte' : 'bytes'}`
  throw new OtaError('SIGNER_FAILED', `the signing program ${name} printed ${have}, need 64`, {
    hint: 'it must print only the raw signature, without text or a newline'
  })
}

interface CommandResult {
  /** Exit code or signal name. */
  readonly exit: string
  readonly output: Bytes
}

function run({ argv, timeoutMs, signal }: SignCommand, message: Bytes): Promise<CommandResult> {
  const [name = '', ...rest] = argv
  return new Promise((resolve, reject) => {
    const child = start(name, rest)
    let output: Bytes = new Uint8Array(0)
    const settle = (action: () => void): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', onAbort)
      // Do not wait for descendants that keep stdout open.
      child.stdout.destroy()
      child.kill('SIGKILL')
      action()
    }
    const onAbort = (): void =>
      settle(() => reject(new OtaError('SIGNER_FAILED', `stopped while ${name} was signing`)))
    const timer = setTimeout(() => settle(() => reject(timeoutError(name, timeoutMs))), timeoutMs)
    signal.addEventListener('abort', onAbort, { once: true })
    child.once('error', (cause) => settle(() => reject(spawnError(name, cause))))
    // Ignore write errors; the exit code decides.
    child.stdin.on('error', () => undefined)
    child.stdin.end(message)
    child.stdout.on('data', (part: Bytes) => {
      if (output.byteLength <= OUTPUT_BYTES_MAX) output = concat([output, part])
    })
    child.once('close', (code, exitSignal) =>
      settle(() => resolve({ exit: String(code ?? exitSignal), output }))
    )
    if (signal.aborted) onAbort()
  })
}

function start(name: string, args: readonly string[]) {
  try {
    return spawn(name, args, { stdio: ['pipe', 'pipe', 'inherit'], shell: false })
  } catch (cause) {
    // Some failures are thrown, such as that of a batch file on Windows.
    throw spawnError(name, cause)
  }
}

function spawnError(name: string, cause: unknown): OtaError {
  const reason = errnoOf(cause) ?? 'no reason given'
  return new OtaError('SIGNER_FAILED', `the signing program ${name} cannot be started: ${reason}`, {
    hint: 'use its full path; it is run without a shell',
    cause
  })
}

function timeoutError(name: string, timeoutMs: number): OtaError {
  const text = `the signing program ${name} timed out after ${timeoutMs / 1_000} s`
  return new OtaError('TIMEOUT', text, { hint: 'increase --timeout' })
}

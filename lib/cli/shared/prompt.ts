/** Interactive prompts for confirmations, answers and passphrases. */
import { alloc, concat, toText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { OutputStream } from './output.ts'

/** The part of stdin that prompts use. */
export interface InputStream {
  readonly isTTY?: boolean | undefined
  setRawMode?(on: boolean): unknown
  on(event: 'data', fn: (chunk: Uint8Array) => void): unknown
  off(event: 'data', fn: (chunk: Uint8Array) => void): unknown
  on(event: 'end', fn: () => void): unknown
  off(event: 'end', fn: () => void): unknown
  resume(): unknown
  pause(): unknown
}

const ENTER = [0x0a, 0x0d]
const END_OF_INPUT = 0x04
const INTERRUPT = 0x03
const BACKSPACE = [0x08, 0x7f]

export interface PromptOptions {
  readonly signal?: AbortSignal | undefined
  /** Throws `TIMEOUT` if nothing is typed for so long, or if the input ends first. */
  readonly patienceMs?: number | undefined
}

/** Returns true only for "y" or "yes". Throws `USAGE` without a terminal. */
export async function askConfirmation(
  input: InputStream,
  err: OutputStream,
  question: string,
  options: PromptOptions = {}
): Promise<boolean> {
  if (input.isTTY !== true) {
    throw new OtaError('USAGE', 'confirmation is required but there is no terminal', {
      hint: 'review the output, then pass --yes'
    })
  }
  return /^y(es)?$/i.test((await askLine(input, err, `${question} [y/N] `, options)).trim())
}

export async function askLine(
  input: InputStream,
  err: OutputStream,
  question: string,
  options: PromptOptions = {}
): Promise<string> {
  err.write(question)
  try {
    return toText(await readLine(input, false, options))
  } catch (error) {
    err.write('\n')
    throw error
  }
}

/** Reads a secret without echoing it. The caller must zero the result. */
export async function askSecret(
  input: InputStream,
  err: OutputStream,
  question: string,
  options: PromptOptions = {}
): Promise<Bytes> {
  // Echo is off before the question appears, because a program may answer it at once.
  const answer = readLine(input, true, options)
  err.write(question)
  try {
    return await answer
  } finally {
    err.write('\n')
  }
}

function readLine(
  input: InputStream,
  isHidden: boolean,
  { signal, patienceMs }: PromptOptions
): Promise<Bytes> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) throw cancelledError()
    let line = alloc(0)
    if (isHidden) input.setRawMode?.(true)
    let isAwaitingStart = patienceMs !== undefined
    const timer = isAwaitingStart ? setTimeout(() => onEnd(), patienceMs) : undefined
    const end = (error: Error | null): void => {
      clearTimeout(timer)
      input.off('data', onData)
      input.off('end', onEnd)
      signal?.removeEventListener('abort', cancel)
      if (isHidden) input.setRawMode?.(false)
      input.pause()
      if (error === null) return resolve(line)
      line.fill(0)
      reject(error)
    }
    const cancel = (): void => end(cancelledError())
    const onEnd = (): void =>
      isAwaitingStart ? end(new OtaError('TIMEOUT', 'the prompt was not answered')) : cancel()
    const onData = (chunk: Uint8Array): void => {
      consume(chunk)
      // Do not leave the secret in the stream's buffer.
      if (isHidden) chunk.fill(0)
    }
    const consume = (chunk: Uint8Array): void => {
      for (const byte of chunk) {
        if (ENTER.includes(byte)) return end(null)
        if (byte === INTERRUPT) return cancel()
        // An end of input that arrived before raw mode was set is read as a zero byte.
        if ((byte === END_OF_INPUT || byte === 0) && isHidden) return onEnd()
        isAwaitingStart = false
        clearTimeout(timer)
        const edited = BACKSPACE.includes(byte)
          ? line.slice(0, -1)
          : concat([line, new Uint8Array([byte])])
        line.fill(0)
        line = edited
      }
    }
    input.on('data', onData)
    input.on('end', onEnd)
    signal?.addEventListener('abort', cancel)
    input.resume()
  })
}

function cancelledError(): Error {
  return new OtaError('USAGE', 'the prompt was cancelled')
}

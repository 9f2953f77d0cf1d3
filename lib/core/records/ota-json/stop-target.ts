/** Decides who gets the stop signal of `start`. */

/** `process` is the program itself, behind any wrappers and without its children. */
export const stopTargets = ['group', 'process'] as const
export type StopTarget = (typeof stopTargets)[number]

/** These programs and shell words end in their command, or pass signals on to it. */
const launchers =
  /^(?:(?:env|exec|\w+=\S*|cd \S+ &&|(?:uv|poetry|pipenv) run|bundle exec|python[\d.]*(?: -[a-zA-Z]+)*) )*/
/** These stop their own children, and lose a job if a child gets the signal too. */
const poolWorkers =
  /^(?:celery (?:\S+ )*worker|rq worker(?:-pool)?|(?:manage\.py )?rqworker|(?:rake|rails) (?:\S+ )*resque:work)(?: |$)/
/** A shell script goes on to another program while the first runs. */
const secondProgram = /(?<![&<>|])&(?![&>])\s*(?!wait\b)\S/

/**
 * A wrapper script may rely on the signal reaching its whole process group, and looks like a worker
 * with a job in a child process. So only the workers that are known by name get `process`.
 */
export function defaultStopTarget(argv: readonly string[]): StopTarget {
  const [program = '', option, script = ''] = argv
  const isInline = /(?:^|\/)(?:ba)?sh$/.test(program) && option === '-c'
  if (isInline && secondProgram.test(script)) return 'group'
  const command = isInline ? script.trim().split(/ +/) : argv
  const words = command.map((word) => word.replace(/^[^=]*\/(?=.)/, '').replaceAll(/\s/g, '_'))
  return poolWorkers.test(words.join(' ').replace(launchers, '')) ? 'process' : 'group'
}

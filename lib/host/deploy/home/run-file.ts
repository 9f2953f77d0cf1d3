import { dirname, join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import type { Clock, Disk } from '../../../core/base/ports.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { RecoveryInput } from '../../../core/cutover/recover.ts'
import { RunRecorder, runRecordFormat, type RunRecord } from '../../../core/cutover/run-record.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import * as json from '../../../core/records/json-format.ts'
import { bootId } from '../../launcher/process/pid-files.ts'

export interface RunFile {
  readonly last: RecoveryInput['lastRun']
  /** The first call waits for the write, since the app that starts next may take the machine down. */
  readonly follow: (state: CutoverState) => Promise<void>
  readonly close: () => Promise<void>
}

/** Keeps the run record in `daemon/run.json`. A damaged file or a full disk only loses the record. */
export async function openRunFile(
  { clock, disk, home }: { readonly clock: Clock; readonly disk: Disk; readonly home: string },
  isLauncherAlive: boolean
): Promise<RunFile> {
  const path = join(home, 'daemon', 'run.json')
  const bytes = await orNull(() => disk.read(path))
  const record = bytes && json.parseOr(runRecordFormat, toText(bytes), () => null)
  const boot = bootId()
  const isSameBoot = boot === null ? isLauncherAlive : boot === record?.boot
  const queue = new SerialQueue()
  const store = async (next: RunRecord): Promise<void> => {
    await disk.makeFolder(dirname(path), 0o700)
    await disk.writeDurable(path, fromText(json.stringify(runRecordFormat, next)))
  }
  const write = (next: RunRecord): void =>
    void queue.run(async () => await orNull(() => store(next))).catch(inBackground)
  const continues = isLauncherAlive && isSameBoot ? record : null
  const recorder = new RunRecorder({ clock, boot, write, continues })
  let firstWrite: Promise<void> | undefined
  return {
    last: record === null ? undefined : { record, isSameBoot },
    async follow(state) {
      recorder.follow(state)
      await (firstWrite ??= queue.idle())
    },
    async close() {
      recorder.close()
      await queue.idle()
    }
  }
}

/** Reads the `image` section of `ota.json`, which marks the release of a container image. */
import type { Field } from './field.ts'
import type { ImageSection, OtaJson } from './types.ts'

/** The first version whose nodes run images. */
export const imagesSince = '0.7.0'

export function isImageRelease({ image }: Pick<OtaJson, 'image'>): boolean {
  return image !== undefined
}

/** `stopSignal` is `stop.signal`, if the file sets it. */
export function readImage(field: Field, stopSignal: string | null): ImageSection {
  if (!field.isObject) {
    field.fail('expected an object', 'write "image": {}, and name the image on the command line')
  }
  const get = field.object('entrypoint', 'user', 'workdir', 'volumes')
  return {
    entrypoint: get('entrypoint').or(null, (value) =>
      value.list(64).map((item) => item.text(1_024))
    ),
    user: get('user').or(null, (value) => value.text(128, /^[^:\s]+(?::[^:\s]+)?$/)),
    workdir: get('workdir').or(null, (value) => readPath(value) || '/'),
    stopSignal,
    volumes: get('volumes').or([], (value) => value.set(64, readVolume))
  }
}

/** Whether a volume there would hide the whole image, or what the node mounts. */
export function isReservedMount(path: string): boolean {
  return /^\/?$|^\/(?:proc|sys|dev|upswell)(?:\/|$)/.test(path)
}

function readVolume(field: Field): string {
  const path = readPath(field)
  return isReservedMount(path) ? field.fail(`"${path || '/'}" cannot be a volume`) : path
}

/** Removes a final slash. */
function readPath(field: Field): string {
  const text = field.text(512)
  if (/^(?=\/)(?:\/(?!\.\.?(?:\/|$))[^/:]+)*\/?$/.test(text)) return text.replace(/\/$/, '')
  return field.fail(
    `"${text}" is not a plain absolute path`,
    'name a folder inside the container, such as "/data"; host folders cannot be mounted'
  )
}
